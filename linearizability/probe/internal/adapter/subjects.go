package adapter

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"purgelab/model/broker"
	"purgelab/model/operation"
)

// Subjects describes the subjects of a topic.
type Subjects struct {
	// Names lists those to which the clients publish. They have one length, and every consumer reads the first.
	Names []string
	// Wildcards lists the further filters that a purge or a read may have.
	Wildcards []string
	// Filters holds the filter of each consumer that does not read all messages.
	Filters map[string]string
}

var (
	// PlainSubjects have one token. They are also the keys of MessageKeys.
	PlainSubjects = &Subjects{Names: []string{"a", "b"}, Filters: map[string]string{"consumer-3": "a"}}
	// WildcardSubjects have two, so that a purge's filter can equal a consumer's, contain it, lie within it, overlap it or miss it.
	WildcardSubjects = &Subjects{
		Names:     []string{"a.x", "b.x", "a.y", "b.y"},
		Wildcards: []string{"a.*", "*.x", "b.*", "*.y", "a.>", "b.>", "*.*"},
		Filters:   map[string]string{"consumer-2": "*.x", "consumer-3": "a.*"},
	}
)

// Subjects returns those of the topic, if it has any.
func (p *Profile) Subjects() *Subjects { return cmp.Or(p.Naming, PlainSubjects) }

// Read returns the filters by which the probe reads and counts: two names, and a wildcard in each token.
func (s *Subjects) Read() []string {
	return slices.Concat(s.Names[:2], s.Wildcards[:min(len(s.Wildcards), 2)])
}

// Selected returns the names that a filter selects.
func (s *Subjects) Selected(filter string) []string {
	return slices.DeleteFunc(slices.Clone(s.Names), func(name string) bool { return !broker.Matches(filter, name) })
}

// check returns an error unless a request can have its subject.
func (s *Subjects) check(o *operation.Op) error {
	known := s.Names
	if o.F != operation.Append {
		known = slices.Concat(known, s.Wildcards)
	}
	if subject := o.Ask.Subject; subject == "" || slices.Contains(known, subject) {
		return nil
	} else if s == PlainSubjects && strings.Contains(subject, ".") {
		return fmt.Errorf("the subjects are %v, not %s; on NATS, \"set subjects=wildcards\" gives them two tokens", known, subject)
	}
	return fmt.Errorf("the subjects are %v, not %s", known, o.Ask.Subject)
}
