// Formats numbers, times, sizes, keys and values.

export const number = (n) => n.toLocaleString('en')

export const oneDecimal = (n) => Number(n.toFixed(1))

export const clock = (unixSeconds) => new Date(unixSeconds * 1000).toLocaleTimeString('en-GB')

export const period = (seconds) => seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`

export function latency(micros) {
  const millis = micros / 1e3
  if (millis < 1) return `${millis.toFixed(1)} ms`
  if (millis < 1000) return `${Math.round(millis)} ms`
  return `${(micros / 1e6).toFixed(1)} s`
}

export function bytes(n) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB']
  while (n >= 1024 && units.length > 1) {
    n /= 1024
    units.shift()
  }
  return `${oneDecimal(n)} ${units[0]}`
}

// keyLabel quotes a key that has control characters. Otherwise "job\n" would look like "job".
export const keyLabel = (key) => /[\x00-\x1f]/.test(key) ? JSON.stringify(key) : key

// valuePreview abbreviates the value in a line of a prefix scan. A scan may omit the values.
export function valuePreview({ value, base64 }) {
  if (value !== undefined) return value.slice(0, 200)
  if (base64 === undefined) return '…'
  const size = Math.floor(base64.length * 3 / 4)
  return `${number(size)} bytes, binary`
}
