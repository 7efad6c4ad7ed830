package raft

// This file keeps released names working. A first reading can skip it.

// NewestVersion was the newest version when this constant was released.
//
// Deprecated: Use MaxVersion.
const NewestVersion = 8
