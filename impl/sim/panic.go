package sim

import "purgelab/impl/host"

// PanicError is a panic of a replica, which means that one of its own invariants is broken.
type PanicError host.PanicError

func (e *PanicError) Error() string { return (*host.PanicError)(e).Error() }

// exportPanic converts a *host.PanicError, which holds a recovered panic, to this package's
// *PanicError. It returns other errors unchanged.
func exportPanic(err error) error {
	if p, ok := err.(*host.PanicError); ok {
		return (*PanicError)(p)
	}
	return err
}
