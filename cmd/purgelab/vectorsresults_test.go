package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/verdict/junit"
	"purgelab/traces/vectors/driver"
)

func TestVectorsJUnitSkipsWhatWasNotTested(t *testing.T) {
	report := &driver.Report{Suite: "delete-records", NotTested: []driver.Gap{{Name: "segment-roll", Text: "no roll"}}}
	require.Equal(t, []junit.Case{{Name: "delete-records/segment-roll", NotTested: true, Output: "no roll"}}, vectorsJUnit(report))
}
