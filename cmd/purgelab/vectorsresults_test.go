package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/verdict/junit"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/play"
)

func TestVectorsJUnitSkipsWhatWasNotTested(t *testing.T) {
	report := &explain.Report{Outcome: play.Outcome{Suite: "delete-records", NotTested: []play.Gap{{Name: "segment-roll", Text: "no roll"}}}}
	require.Equal(t, []junit.Case{{Name: "delete-records/segment-roll", NotTested: true, Output: "no roll"}}, vectorsJUnit(report))
}
