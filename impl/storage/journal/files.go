package journal

import "purgelab/model/op"

// FileOf returns the number of the file that holds op n, or 0 if the journal does not hold that op.
func (j *Journal) FileOf(n op.Number) uint32 {
	if n < j.First() || n > j.Last() {
		return 0
	}
	return j.index[n-j.First()].file
}

// Keeps reports whether the log still needs the file with that number.
func (j *Journal) Keeps(file uint32) bool { return len(j.files) > 0 && file >= j.FirstFile() }

// Writes reports whether the next entry may go to the file with that number.
func (j *Journal) Writes(file uint32) bool { return j.Keeps(file) && file == j.number }

// LastIn returns the last op that is stored in the files up to the one with that number.
func (j *Journal) LastIn(file uint32) op.Number { return j.lastBefore(file + 1) }

// SupersededIn returns the number of the last file that may hold entries which later ones have replaced, or 0.
func (j *Journal) SupersededIn() uint32 {
	if !j.Keeps(j.superseded) {
		return 0
	}
	return j.superseded
}
