package segment

// These limits keep a log's memory and file descriptors nearly independent of its size.
const (
	// fullPoints is the number of index points that a full file keeps: 4 KiB.
	fullPoints = 128
	// openFiles is the number of synced, full files that stay open.
	openFiles = 16
)

// thin drops entries from the offset index of a file that is no longer written to, to save memory.
func (f *file) thin() {
	step := (len(f.index) + fullPoints - 1) / fullPoints
	if step <= 1 {
		return
	}
	index := make([]point, 0, fullPoints)
	for i := 0; i < len(f.index); i += step {
		index = append(index, f.index[i])
	}
	f.index, f.stride = index, int(f.size)/len(index)
}

// closeSurplus closes the oldest segment files while more than openFiles are open. It spares inUse,
// the last file, and files with unsynced writes, because only the original descriptor is sure to
// report their write errors.
func (l *Log) closeSurplus(inUse *file) {
	open := 0
	for i := len(l.files) - 2; i >= 0; i-- {
		if f := l.files[i]; f.h != nil && !f.dirty && f != inUse {
			open++
			if open >= openFiles {
				f.close()
			}
		}
	}
}
