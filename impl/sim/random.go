package sim

import "math/rand/v2"

// Split returns a random generator derived from seed and purpose, so that draws for one purpose do
// not affect the others.
func Split(seed uint64, purpose string) *rand.Rand {
	return rand.New(rand.NewPCG(seed, streamOf(purpose)))
}

// streamOf returns the FNV-1a hash of a purpose.
func streamOf(purpose string) uint64 {
	h := uint64(14695981039346656037)
	for i := 0; i < len(purpose); i++ {
		h = (h ^ uint64(purpose[i])) * 1099511628211
	}
	return h
}

// generators holds those that Reseed changes.
type generators struct {
	salt uint64 // of the last Reseed
	list []generator
}

type generator struct {
	source *rand.PCG
	stream uint64
}

// Generator is Split of the run's seed, for the choices that Reseed changes: delays, what a power loss keeps, and the faults
// of the phases that follow the plan. Settings and the workload use Split.
func (env *env) Generator(purpose string) *rand.Rand {
	g := generator{rand.NewPCG(env.o.Seed^env.generators.salt, streamOf(purpose)), streamOf(purpose)}
	env.generators.list = append(env.generators.list, g)
	return rand.New(g.source)
}

// Reseed gives every Generator another seed from now on, so that the run takes another course without a fault.
func (env *env) Reseed(draw uint64) {
	env.generators.salt = Split(draw, "reseed").Uint64()
	for _, g := range env.generators.list {
		g.source.Seed(env.o.Seed^env.generators.salt, g.stream)
	}
}
