// Package reserve has the rules by which a node keeps part of its disk free, so that it can still delete
// messages when the disk is full. The server applies them to a real file system, and the simulator to its own.
//
// Replicas stop taking messages when only the reserve is free. That does not stop other programs, so part
// of the reserve is allocated to a ballast. A write that finds no space shrinks the ballast and is retried.
// The ballast grows back when there is room.
package reserve

import (
	"errors"
	"math"

	"purgelab/impl/replica"
	"purgelab/impl/vfs"
)

const (
	maxDefaultBytes = 256 << 20
	// The ballast takes half of the reserve, and at most maxBallast.
	maxBallast = 8 << 20
	// MaxStep is the most that Release frees. It frees an eighth of a smaller ballast, and at least minStep. Another
	// program may take what a write leaves of that.
	MaxStep = 256 << 10
	minStep = 512
	// singleSteps is the number of failures of one call that each release a single step.
	singleSteps = 12
)

// Volume is a file system with a ballast.
type Volume interface {
	// Usage returns the free and the total bytes. The ballast counts as used. A total of 0 means unknown.
	Usage() (free, total int64)
	// Ballast returns the size of the ballast.
	Ballast() int64
	// ResizeBallast changes that size. It returns vfs.ErrNoSpace, and changes nothing, if there is no room.
	ResizeBallast(from, to int64) error
}

// DefaultBytes returns the default reserve of a file system of the given size: an eighth, and at most 256 MiB.
func DefaultBytes(total int64) int64 { return min(total/8, maxDefaultBytes) }

// BallastBytes returns the full size of the ballast in a reserve of the given size.
func BallastBytes(reserve int64) int64 { return min(reserve/2, maxBallast) }

// Measure returns the free space of v, and grows the ballast if there is room. size maps the size of the
// file system to that of the reserve. A file system of unknown size is never full.
func Measure(v Volume, size func(total int64) int64) replica.Space {
	free, total := v.Usage()
	if total == 0 {
		return replica.Space{Spare: math.MaxInt64 / 2}
	}
	s, ballast := replica.Space{Reserve: size(total)}, v.Ballast()
	s.Spare = free + ballast - s.Reserve
	if want := BallastBytes(s.Reserve); s.Spare >= 0 && ballast < want {
		// A quota limits the directory without showing in the free space.
		if err := v.ResizeBallast(ballast, want); errors.Is(err, vfs.ErrNoSpace) {
			s.Spare = ballast - s.Reserve
		}
	}
	return s
}

// Release shrinks the ballast of v, and reports whether that freed anything.
func Release(v Volume) bool {
	ballast := v.Ballast()
	step := min(max(ballast/8, minStep), MaxStep)
	return ballast > 0 && v.ResizeBallast(ballast, max(0, ballast-step)) == nil
}

// ReleaseAfter frees space for a call that has failed the given number of times in a row, and reports whether it freed any.
// release frees one step.
//
// The largest ballast has about 80 steps, and some calls fail whatever it frees, such as a write that exceeds it. After
// singleSteps failures, each further one therefore releases twice as many steps as the last.
func ReleaseAfter(failures int, release func() bool) (freed bool) {
	const mostDoublings = 16 // enough for any ballast, although another caller may refill it meanwhile
	for steps := 1 << min(max(0, failures-singleSteps), mostDoublings); steps > 0 && release(); steps-- {
		freed = true
	}
	return freed
}
