package main

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/defect"
	"purgelab/internal/suite"
)

func TestEveryDefectHasAnExampleThatShowsIt(t *testing.T) {
	suite.Integration(t)
	require.Len(t, defectExamples, len(defect.Names()))
	for _, name := range defect.Names() {
		args, want := strings.Fields(defectExample(name)), exitViolated
		if args[0] == "scenario" {
			want = exitPass // a scenario is met if it shows its defect
		}
		var out bytes.Buffer
		require.Equal(t, want, execute(t.Context(), args, &out, &out), "%v\n%s", args, &out)
	}
}
