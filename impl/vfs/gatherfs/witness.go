package gatherfs

import "purgelab/impl/vfs"

// A Witness follows the buffer of one open file. The file system below sees a buffered append only as a part of a later
// flush, or never, so only a witness can tell which call has made it.
type Witness interface {
	// Buffered announces an append that has entered the buffer. p is valid only during the call.
	Buffered(label vfs.Label, p []byte, off int64)
	// Flushed announces that the buffer was written to the file.
	Flushed()
}

// SetWitnesses makes g call witnessOf for each file that it buffers from now on, once that file is open.
func (g *Buffers) SetWitnesses(witnessOf func(path string) Witness) { g.witnessOf = witnessOf }
