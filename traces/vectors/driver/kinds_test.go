package driver

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/vectors"
)

func TestRacyFailureJoinsOnlyAnUnambiguousGroup(t *testing.T) {
	refusal := func(message string, c cause) explained {
		f := finding{guarantee: vectors.Opens, symptom: "the request recover fails", found: message}
		return explained{Failure: Failure{Guarantee: f.guarantee, Symptom: f.symptom, finding: f}, cause: c}
	}
	racy := refusal("segment 7 is sealed", cause{})
	racy.cause = racyCause(racy.finding)
	torn := refusal("segment 1 is sealed", newCause("a torn write"))
	unsynced := refusal("segment 2 is sealed", newCause("a missing fsync"))
	otherError := refusal("bad checksum", newCause("zeros"))
	known := torn
	known.known = true

	for name, c := range map[string]struct{ before, after []group }{
		"one group has its symptom":   {[]group{{otherError}, {torn}}, []group{{otherError}, {torn, racy}}},
		"two groups have it":          {[]group{{torn}, {unsynced}}, []group{{torn}, {unsynced}, {racy}}},
		"no group has it":             {[]group{{otherError}}, []group{{otherError}, {racy}}},
		"only a known failure has it": {[]group{{known}}, []group{{known}, {racy}}},
	} {
		require.Equal(t, c.after, withRacyExample(c.before, racy), name)
	}
}
