package sim

// env is what all parts of a simulation share: its options, its clock and event queue, and its results. Each part
// embeds it, and names its other dependencies as fields.
type env struct {
	o     Options
	now   int64
	seq   uint64
	heap  eventHeap
	calls slab[func()]

	generators generators
	// patient is set by BePatient. The simulator then starts no more faults of its own.
	patient bool

	// Effects counts the faults that took effect.
	Effects Effects
	// Refusals lists the replicas that stopped unexpectedly. Each one fails the run.
	Refusals []Refusal
}

// Now is the simulated time in microseconds.
func (env *env) Now() int64 { return env.now }

// Options returns the options, with their defaults filled in.
func (env *env) Options() Options { return env.o }

// After calls f once, d microseconds from now.
func (env *env) After(d int64, f func()) {
	env.schedule(d, event{kind: evCall, slot: env.calls.put(f)})
}

// afterOn is like After for a function that gives an input to a machine's process. A pause delays it.
func (env *env) afterOn(m *machine, d int64, f func()) {
	env.schedule(d, event{kind: evCall, who: uint16(m.ID), slot: env.calls.put(f)})
}

func (env *env) schedule(d int64, e event) {
	e.at = env.now + d
	e.seq = env.seq
	env.seq++
	env.heap.push(e)
}
