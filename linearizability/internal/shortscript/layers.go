package shortscript

import (
	"slices"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// Layers returns a few scripts whose second removal takes the messages that were appended around the first. A broker
// may record a removal in the file that it is writing, so the second can empty the file that holds the first.
func (s *Space) Layers() (scripts []*Script) {
	const older = 2 // messages before those of the second removal
	subjects := append(slices.Clip(s.Subjects), "", "")
	for around := 1; around <= 2; around++ {
		_, at := s.backlog(older + around + 1)
		var appends []Step
		for n, m := range at.messages {
			appends = append(appends, Step{F: operation.Append, Ask: operation.Ask{Payloads: []op.Payload{m.Payload}, Subject: subjects[0]}})
			if older <= n && n < older+around {
				appends[n].Ask.Subject = subjects[1]
			}
		}
		deletion := func(n int) Step {
			step, _ := at.withPosition(Step{F: operation.DeleteMessage}, at.messages[n].Offset) // the position of a message has a name
			return step
		}
		for _, first := range append(at.cuts(older-1), deletion(older-1)) {
			for _, second := range append(at.cuts(older+around), deletion(older), Step{F: operation.Purge, Ask: operation.Ask{Subject: subjects[1]}}) {
				steps := slices.Concat(appends[:older+1], []Step{first}, appends[older+1:], []Step{second})
				scripts = append(scripts, s.continued(emptyScript("layers"), steps...)...)
			}
		}
	}
	return scripts
}
