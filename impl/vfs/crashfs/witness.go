package crashfs

// A Witness follows a disk and its copies, in order to explain what a power loss has dropped.
type Witness interface {
	// Called announces a mutating call that no crash prevents, or a failed fsync that dooms changes (Op is FailedSync
	// or FailedSyncDir). The result becomes the origin of the call's changes.
	Called(Call) Origin
	// Drops announces that unsynced changes are about to be dropped.
	Drops(*Disk, Cause)
	// Copied returns the witness of a new copy of the disk, and may change that copy.
	Copied(*Disk) Witness
}

// Cause is the reason why a disk drops changes.
type Cause uint8

const (
	// Outage is a power loss.
	Outage Cause = iota
	// Eviction drops the changes of one file after its failed fsync.
	Eviction
	// Exit is the end of the process, which also precedes an Outage. It drops only what the process holds in memory.
	Exit
)

// The values of Call.Op that only a Witness sees.
const (
	FailedSync    = "failed sync"
	FailedSyncDir = "failed syncdir"
)

// An Origin has the last word on what a power loss or an eviction does to the changes of one call.
type Origin interface {
	// Survives is asked for each sector of a write, with the offset of its first written byte, and with Metadata for a name
	// or a length. drawn is the disk's own decision. The answer does not change the random draws that follow.
	Survives(offset int64, drawn bool) bool
}

// Metadata is the offset with which Origin.Survives is asked about a name or the length of a file.
const Metadata = -1

// SetWitness makes w follow the disk from now on. It takes the place of SetOrigin.
func (d *Disk) SetWitness(w Witness) { d.witness = w }

// Witness returns the disk's witness, or nil.
func (d *Disk) Witness() Witness { return d.witness }

// WriteInode lets a witness make an unsynced write that passes no hook, even on a crashed machine. It does nothing if no
// power loss could bring the file back.
func (d *Disk) WriteInode(inode uint64, p []byte, off int64, origin Origin) {
	for _, n := range d.reachable() {
		if n.id == inode {
			n.write(p, off, origin)
		}
	}
}

func (d *Disk) announce(c Call) {
	if d.witness != nil {
		d.origin = d.witness.Called(c)
	}
}

// cutPower begins every kind of power loss.
func (d *Disk) cutPower() {
	d.ProcessCrash()
	if d.witness != nil {
		d.witness.Drops(d, Outage)
	}
}

func survives(origin any, offset int64, drawn bool) bool {
	if o, ok := origin.(Origin); ok {
		return o.Survives(offset, drawn)
	}
	return drawn
}
