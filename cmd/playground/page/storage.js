// This file keeps sets of strings from one visit to the next. If the browser blocks localStorage, every set
// starts empty.

export function loadSet(name) {
  try {
    return new Set(JSON.parse(localStorage.getItem(name)))
  } catch {
    return new Set()
  }
}

export function saveSet(name, set) {
  try {
    localStorage.setItem(name, JSON.stringify([...set]))
  } catch {
    // The user only loses the check marks on the start page, and the choice of panes.
  }
}
