// Package memberid defines the Raft IDs of partition replicas and metadata replicas.
//
// The low byte of an ID is the number of the machine that the member runs on. A machine's first member has no other
// bits set. A machine that has lost its data cannot know which IDs it had, so each later member has a random one.
package memberid

import "math/rand/v2"

// randomBits is the width of an ID's random part. A repeated ID would let an empty replica vote for a member that had
// acknowledged writes, so the part is as wide as a JSON number, such as one in a log line, can hold exactly.
const randomBits = 53 - 8

// Draw returns a new ID for a member on a machine.
func Draw(r *rand.Rand, machine int) uint64 {
	return r.Uint64()>>(64-randomBits)<<8 | uint64(machine)
}

// Machine returns the number of the machine that a member runs on.
func Machine(id uint64) int { return int(id & 0xff) }
