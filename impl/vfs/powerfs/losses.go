package powerfs

import "slices"

// Losses describes the power losses of PowerLosses without computing their disks, so its cost does not depend on the
// size of the files. Some of them may leave equal disks.
func (s *Snapshot) Losses(posix bool, messages []string) (all []*Loss) {
	outcomes := s.candidates(posix, messages)
	for i, o := range outcomes {
		if !slices.ContainsFunc(outcomes[:i], o.equal) {
			all = append(all, o.describe())
		}
	}
	return all
}
