package raft

// This file keeps released names working.

// NewestVersion was the newest version when this constant was released.
//
// Deprecated: Use MaxVersion.
const NewestVersion = 8
