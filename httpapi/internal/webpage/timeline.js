// The time range that all lanes and charts share. Times are Unix seconds.

const minSeconds = 10
const minTickPixels = 84
const tickSteps = [2, 5, 10, 15, 30, 60, 120, 180, 300] // in seconds

export class Timeline {
  first
  last
  cursor // the second that the user points at, if any

  // fit starts the timeline with the oldest lane, because a new cluster fills little of a report's ten minutes.
  fit(report) {
    const laneStarts = report.nodes.flatMap((node) => node.lane[0]?.from ?? [])
    this.first = Math.min(report.to + 1 - minSeconds, ...laneStarts)
    this.last = report.to
    if (this.cursor < this.first) this.cursor = undefined
  }

  get length() {
    return this.last + 1 - this.first
  }

  contains(second) {
    return second >= this.first && second <= this.last
  }

  clamp(second) {
    return Math.max(this.first, Math.min(this.last, second))
  }

  // fraction returns the position of a second, from 0 at the left edge to 1 at the right edge.
  fraction(second) {
    return (second - this.first) / this.length
  }

  percent(second) {
    return `${(100 * this.fraction(second)).toFixed(2)}%`
  }

  secondAt(fraction) {
    return Math.floor(this.first + fraction * this.length)
  }

  // series returns one field of report.requests for every second. The report omits idle seconds.
  series(requests, field) {
    const values = Array(this.length).fill(0)
    for (const sample of requests) {
      if (this.contains(sample.at)) values[sample.at - this.first] = sample[field] ?? 0
    }
    return values
  }

  // ticks returns round times and their distance, for an axis of the given width in pixels. It skips
  // a time whose label would touch an edge or the cursor's label.
  ticks(width) {
    const minGap = minTickPixels * this.length / width // in seconds
    const margin = minGap / 3
    const step = tickSteps.find((seconds) => seconds >= minGap) ?? tickSteps.at(-1)
    const firstTick = Math.ceil((this.first + margin) / step) * step
    const times = []
    for (let time = firstTick; time < this.last + 1 - margin; time += step) {
      const isNearCursor = this.cursor && Math.abs(time - this.cursor) <= minGap
      if (!isNearCursor) times.push(time)
    }
    return { times, step }
  }
}
