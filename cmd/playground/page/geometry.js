// This file places things in the picture, whose SVG is 270 units wide and 224 high.

const center = { x: 135, y: 106 }
const ringRadius = 74
// serverRadius includes the timer around a server.
export const serverRadius = 24

export const distance = (a, b) => Math.hypot(b.x - a.x, b.y - a.y)

// angleOf returns the direction from a to b, in radians.
export const angleOf = (a, b) => Math.atan2(b.y - a.y, b.x - a.x)

// between returns the point that lies the given fraction of the way from a to b.
export const between = (a, b, fraction) => ({ x: a.x + (b.x - a.x) * fraction, y: a.y + (b.y - a.y) * fraction })

// ringPositions returns the center of each server. The first server is at the top, unless it is alone.
export function ringPositions(servers) {
  if (servers.length === 1) return [center]
  return servers.map((_, k) => {
    const angle = (k / servers.length) * 2 * Math.PI
    return { x: center.x + ringRadius * Math.sin(angle), y: center.y - ringRadius * Math.cos(angle) }
  })
}
