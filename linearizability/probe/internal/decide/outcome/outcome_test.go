package outcome

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/check"
	"purgelab/linearizability/verdict"
	"purgelab/model/undecided"
)

func TestVerdictSaysWhatAPassLacks(t *testing.T) {
	for want, b := range map[string]Basis{
		"a pass needs these scripts, which were not decided: a; b; c; and 2 more": {Missing: []string{"a", "b", "c", "d", "e"}},
		"no message was read back":                {Evidence: &check.Evidence{}, Retention: true},
		"no reply shows that a purge took effect": {Evidence: &check.Evidence{Messages: 1, Purges: 27}},
		"": {Interrupted: true},
	} {
		v, reason := Tally{Passed: 9}.Verdict(b)
		require.Equal(t, []any{verdict.Undecided, want}, []any{v, reason.String()})
	}
	v, reason := Tally{Old: 9}.Verdict(Basis{Evidence: &check.Evidence{Messages: 1, PurgesSeen: 1}})
	require.Equal(t, []any{verdict.Undecided, "no script passed"}, []any{v, reason.String()})
}

func TestVerdictNamesItsReason(t *testing.T) {
	read := &check.Evidence{Messages: 1}
	for want, c := range map[undecided.Name]struct {
		Tally
		Basis
	}{
		undecided.RequiredScripts:   {Tally{Passed: 1}, Basis{Missing: []string{"a"}}},
		undecided.NoScriptPassed:    {Tally{Old: 1}, Basis{Evidence: read}},
		undecided.NoMessageRead:     {Tally{Passed: 1}, Basis{Evidence: &check.Evidence{}}},
		undecided.CompactionNotSeen: {Tally{Passed: 1}, Basis{Evidence: read, OnlyCompacted: true}},
		undecided.NoPurgeEffect:     {Tally{Passed: 1}, Basis{Evidence: read}},
	} {
		_, reason := c.Verdict(c.Basis)
		require.Equal(t, want, reason.Name())
	}
}
