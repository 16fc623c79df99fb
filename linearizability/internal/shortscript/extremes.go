package shortscript

import (
	"math"

	"purgelab/model/operation"
)

// LargestPosition and LargestKeep are the largest numbers that a history can hold. An adapter whose protocol has larger
// ones may send its own largest, if the effect is the same.
const LargestPosition, LargestKeep = 1<<62 - 1, math.MaxUint32

// farPosition is the largest cutoff that moves the end of a stream. It leaves room for appends, and for the
// programs that read JSON numbers as floats.
const farPosition = 1 << 52

// Extremes returns a script for the zero and for the largest value of each number in each kind of removal.
func (s *Space) Extremes() (scripts []*Script) {
	backlog, _ := s.backlog(3)
	add := func(f string, ask operation.Ask) {
		if ask.At == nil || !s.Contract.HasOpaquePositions() && !s.KeepsNewest {
			scripts = append(scripts, s.continued(backlog, Step{F: f, Ask: ask})...)
		}
	}
	for _, f := range []string{operation.DeleteRecords, operation.DeleteMessage, operation.EraseMessage} {
		add(f, operation.Ask{At: operation.At(0)})
		add(f, operation.Ask{At: operation.At(LargestPosition)})
	}
	for _, subject := range append([]string{""}, s.Subjects[:min(len(s.Subjects), 1)]...) {
		largest := operation.At(LargestPosition)
		if subject == "" {
			largest = operation.At(farPosition)
		}
		add(operation.Purge, operation.Ask{Subject: subject, At: largest})
		add(operation.Purge, operation.Ask{Subject: subject, Keep: new(uint32(LargestKeep))})
		if s.has(operation.FeaturePurge) { // zero means that the argument is absent
			add(operation.Purge, operation.Ask{Subject: subject, At: operation.At(0)})
			add(operation.Purge, operation.Ask{Subject: subject, Keep: new(uint32(0))})
		}
	}
	return scripts
}
