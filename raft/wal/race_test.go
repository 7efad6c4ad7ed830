//go:build race

package wal_test

const raceDetectorEnabled = true
