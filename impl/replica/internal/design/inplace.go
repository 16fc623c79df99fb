package design

import "purgelab/impl/storage/engine/flat"

// InPlace returns the variant of the ordered design that keeps one directory and deletes its files;
// spec/Ordered.tla specifies it with InPlace = TRUE, and spec/PurgeInPlace.tla proves it. The old
// generation is unreadable from the purge's first step on, and the engine finishes an interrupted
// purge when it is opened.
func InPlace() Design {
	d := Ordered()
	d.Erases, d.Storage, d.steps = true, flatStorage{flat.Options{InPlace: true}}, inPlace{}
	return d
}

type inPlace struct{ ordered }

// canCheckpoint is false during a purge, because the checkpoint would describe files that are gone.
func (inPlace) canCheckpoint(p *Purger) bool { return !p.Started() }
