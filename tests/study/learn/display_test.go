package main

import (
	"strings"
	"testing"

	"dbdb/tests/study/learn/display"
	"dbdb/tests/study/learn/rig"

	"github.com/stretchr/testify/assert"
)

func TestStepsAreCountedAsInThePlayground(t *testing.T) {
	f := &rig.Finding{Script: []string{"cluster 3", "timeout n1", "settle"}, At: 2}
	assert.Contains(t, display.Finding(f, raftCourse, 1), "in step 2 of")
	assert.True(t, strings.HasPrefix(display.PlaygroundAddress(f), "#own/free/1/"), "it opens before that step")
	f.Property = "Election Safety"
	assert.Contains(t, display.Finding(f, raftCourse, 1), "playground's 2-step scenario")
}
