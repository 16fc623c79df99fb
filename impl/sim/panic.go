package sim

import (
	"purgelab/impl/host"
	"purgelab/impl/internal/panicsite"
)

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

// Guard calls f, which drives or inspects the cluster. If a replica panics outside its steps, for example while a
// checker reads its messages, Guard adds that to Refusals and returns. The cluster must then not run again.
// A panic of the simulator itself is passed on, unless it follows a refusal.
func (env *env) Guard(f func()) {
	defer func() {
		if v := recover(); v != nil {
			if !panicsite.InReplica() && len(env.Refusals) == 0 {
				panic(v)
			}
			env.report(Refusal{Err: &PanicError{v, panicsite.Describe()}})
		}
	}()
	f()
}

// safely calls a function of a replica, and returns its panic as an error.
func safely(f func() error) (err error) {
	defer host.Recover(&err)
	return f()
}
