package explain

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver/play"
)

func TestRacyFailureJoinsOnlyAnUnambiguousGroup(t *testing.T) {
	refusal := func(message string, c cause) explained {
		f := play.Finding{Guarantee: vectors.Opens, Symptom: "the request recover fails", Found: message}
		return explained{Failure: play.Failure{Guarantee: f.Guarantee, Symptom: f.Symptom, Finding: f}, cause: c}
	}
	racy := refusal("segment 7 is sealed", cause{})
	racy.cause = racyCause(racy.Finding)
	torn := refusal("segment 1 is sealed", newCause("a torn write"))
	unsynced := refusal("segment 2 is sealed", newCause("a missing fsync"))
	otherError := refusal("bad checksum", newCause("zeros"))
	known := torn
	known.Known = true

	for name, c := range map[string]struct{ before, after []group }{
		"one group has its symptom":   {[]group{{otherError}, {torn}}, []group{{otherError}, {torn, racy}}},
		"two groups have it":          {[]group{{torn}, {unsynced}}, []group{{torn}, {unsynced}, {racy}}},
		"no group has it":             {[]group{{otherError}}, []group{{otherError}, {racy}}},
		"only a known failure has it": {[]group{{known}}, []group{{known}, {racy}}},
	} {
		require.Equal(t, c.after, withRacyExample(c.before, racy), name)
	}
}
