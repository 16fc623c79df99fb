package powerfs

import (
	"slices"

	"purgelab/impl/vfs/crashfs"
)

// Witnessed is an unsynced call to a plain crashfs disk, and what a power loss has done to its changes.
type Witnessed struct {
	crashfs.Call
	// Number orders the calls. It returns in Lost and in MissingFsync.
	Number int
	Parts  []crashfs.Unsynced
	// Dropped lists the offsets for which crashfs.Origin.Survives was false.
	Dropped []int64
}

// AftermathOf describes a power loss of a disk that was not mounted. The calls are in order. The result has no Disk,
// and says nothing about ext4. Each call had to be durable, so a torn write counts as dropped, and lacks an fsync too.
func AftermathOf(calls []Witnessed) Aftermath {
	var o outcome
	for _, w := range calls {
		c := change{Call: &Call{Kind: w.kind(), Path: w.Path, To: w.To, Bytes: w.Bytes, number: w.Number}}
		for _, part := range w.Parts {
			c.add(part)
		}
		c.keep()
		c.keepsMetadata = c.keepsMetadata && !slices.Contains(w.Dropped, crashfs.Metadata)
		for _, at := range w.Dropped {
			if at != crashfs.Metadata {
				c.dropData(at, at+1)
			}
		}
		o = append(o, c)
	}
	loss := o.describe()
	for i, l := range loss.Lost {
		if l.Fate == Torn {
			loss.Lost[i].Fate = Dropped
		}
	}
	return Aftermath{Loss: loss, derivation: &derivation{outcome: o}}
}

func (w *Witnessed) kind() string {
	switch {
	case w.Op == "remove":
		return Unlink
	case w.Op == Create && !w.Parts[0].Names(): // the file existed
		return Truncate
	}
	return w.Op
}
