// @ts-check
// This file keeps whatever was meant for one page from acting on the next. A visit begins when a page is shown, and
// ends when the URL selects another page. Anything that takes effect later than it began, such as a queued click, a
// drag or a timer, remembers its visit, and does nothing once that visit is over.

let visit = { isOver: true }

// currentVisit returns a visit that is over while the next page loads, because the user still sees the old page.
export const currentVisit = () => visit

export function beginVisit() {
  visit = { isOver: false }
}

export function endVisit() {
  visit.isOver = true
}
