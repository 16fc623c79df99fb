package fields

import (
	"slices"
	"strings"

	"github.com/hbollon/go-edlib"

	"purgelab/linearizability/internal/form"
)

// CanonicalName maps "Auto-Commit" and "auto commit" to "auto_commit".
func CanonicalName(name string) string {
	for i := range len(name) {
		if c := name[i]; (c < 'a' || c > 'z') && c != '_' {
			return nameSeparators.Replace(strings.ToLower(strings.TrimSpace(name)))
		}
	}
	return name
}

var nameSeparators = strings.NewReplacer("-", "_", " ", "_", "?", "")

// ordinaryWords are field names that users often add to a history. They resemble known fields, but
// are not reported as misspellings.
var ordinaryWords = []string{"node", "mode", "core", "round", "env", "account", "processor", "no_retry", "no_replay",
	"commit_id", "committer", "transaction_id", "resumed_at", "uncommitted"}

// IgnoreField records an unknown field as ignored. It returns an error instead if the name looks
// like a misspelling of an absent known field, since ignoring that could change the verdict.
func (d *Decoder) IgnoreField(name *form.Value, known []string, present func(string) bool) error {
	if d.Ignore == nil {
		return name.Errorf("unknown field %q", name.Text)
	}
	if got := CanonicalName(name.Text); !slices.Contains(ordinaryWords, got) {
		for _, want := range known {
			if want != "note" && resembles(got, want) && !present(want) {
				return name.Errorf("unknown field %q looks like a misspelling of %q: correct it, or rename it to have it ignored", name.Text, want)
			}
		}
	}
	d.Ignore(name.Text)
	return nil
}

// resembles reports whether got could be a misspelling of want. It allows one typing error, two in
// a long name and none in a very short one.
func resembles(got, want string) bool {
	switch {
	case len(want) >= 8:
		return withinEdits(got, want, 2)
	case len(want) >= 3:
		return withinEdits(got, want, 1)
	}
	return false
}

// withinEdits reports whether n insertions, deletions, replacements or swaps turn a into b.
func withinEdits(a, b string, n int) bool {
	return len(a) <= len(b)+n && len(b) <= len(a)+n && edlib.OSADamerauLevenshteinDistance(a, b) <= n
}

// HasField returns a function that reports whether map v has a field with a given name. The map's
// keys are normalized with CanonicalName before the comparison.
func HasField(v *form.Value) func(string) bool {
	return func(name string) bool {
		for i := 0; i < len(v.Items); i += 2 {
			if CanonicalName(v.Items[i].Text) == name {
				return true
			}
		}
		return false
	}
}

// Pick extracts the expected keys from the object v. It stores the value of the key known[i] in
// values[i], unless that value is null. It passes unexpected keys to IgnoreField, and reports
// whether there were any.
func (d *Decoder) Pick(v *form.Value, known []string, values []*form.Value) (extra bool, err error) {
	for i := 0; i < len(v.Items); i += 2 {
		name, value := &v.Items[i], &v.Items[i+1]
		at := slices.Index(known, name.Text)
		if at < 0 {
			at = slices.Index(known, CanonicalName(name.Text))
		}
		switch {
		case at < 0:
			extra = true
			if err := d.IgnoreField(name, known, HasField(v)); err != nil {
				return extra, err
			}
		case values[at] != nil:
			return extra, name.Errorf("field %s is given twice", known[at])
		case value.Kind != form.Nil:
			values[at] = value
		}
	}
	return extra, nil
}
