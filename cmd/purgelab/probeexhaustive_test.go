package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe"
)

func TestSearchPrintsProgressOnlyAfterAChange(t *testing.T) {
	var progress searchProgress
	var printed []int
	for second := range 300 {
		if progress.line(&probe.SweepResult{Probes: min(second, 90)}, time.Duration(second)*time.Second) != "" {
			printed = append(printed, second)
		}
	}
	require.Equal(t, []int{5, 10, 20, 40, 70, 100}, printed)
}
