package play

import (
	"cmp"
	"regexp"

	"purgelab/internal/secrets"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/driver/judge"
)

// A Finding is a guarantee that one run has not kept.
type Finding struct {
	Step            int
	Guarantee       vectors.Guarantee
	Symptom         string // the same words for every finding of a kind
	expected, Found string
	exchanges       int // the length of the run's story so far
	// title, unless it is empty, replaces the symptom everywhere but in a list of known failures. secondary is set if
	// it begins with the harm to another guarantee.
	title     string
	secondary bool
	// Blamed is FailedFsync or TornWrites if the finding needs the disk of that guarantee, and otherwise empty.
	Blamed vectors.Guarantee
	// Reopening is set if a recovery has failed.
	Reopening Reopening
	// needs holds the guarantees that its view gives up, if there are several.
	needs []vectors.Guarantee
	// detail tells two bugs with the same symptom apart in a list of known failures. It may be empty.
	detail string
	// unwrapped holds further details that cover the finding. See unwrappedDetails.
	unwrapped []string
	// later is set if the harm spares all that precedes the request with the fault.
	later laterHarm
	// losesAppend is set if the finding also violates DurableAppends, although it counts under another guarantee.
	losesAppend bool
}

func (f Finding) reportedAs() vectors.Guarantee { return cmp.Or(f.Blamed, f.Guarantee) }

// SameAs reports whether two runs have failed in the same way.
func (f Finding) SameAs(g Finding) bool {
	return f.Step == g.Step && f.Guarantee == g.Guarantee && f.Symptom == g.Symptom && f.Reopening == g.Reopening
}

// ErrorPattern returns the log's own error without its numbers, paths and quoted values, or "" for a wrong view. It
// also lacks the words that may be passwords, whether or not this run's reports quote them.
func (f Finding) ErrorPattern() string {
	if f.Guarantee != vectors.Opens && !NeedsFullDisk(f.Guarantee) {
		return ""
	}
	return variableWord.ReplaceAllLiteralString(secrets.Abridge(f.Found), "*")
}

var variableWord = regexp.MustCompile(`"[^"]*"|'[^']*'|\S*(?:[0-9/]|` + secrets.Marks + `)\S*`)

// RejectsOrInvents reports whether the log has refused its disk, or has served what it should have discarded.
func (f Finding) RejectsOrInvents() bool {
	return f.Guarantee == vectors.Opens || f.Symptom == judge.MessageForbidden || f.Guarantee == vectors.AtomicAppend
}
