package traffic

import (
	"sync"
	"time"
)

// Bounds describe a Window.
type Bounds struct {
	// The size begins at First, and stays between Least and Most.
	Least, First, Most int
	// A reply that takes longer than Slow is a sign of overload. If a broker is that slow even at the least size,
	// the window accepts twice its latency, up to Slowest.
	Slow, Slowest time.Duration
	// Pace is the time in which quick replies alone add one place.
	Pace time.Duration
	// Stall, if not 0, is the time without any reply after which the size doubles. The holders are then stuck, and
	// must not keep the others out.
	Stall time.Duration
}

// Window bounds the scripts or probes that send requests at the same time, so that their load does not make
// requests time out. Like TCP's congestion window, it begins small, grows by one for each holder that leaves
// while replies are quick, and halves at a slow reply. It is safe for concurrent use.
type Window struct {
	mu         sync.Mutex
	bounds     Bounds
	size, held int
	queue      []chan struct{} // empty unless held >= size
	// quick counts the quick replies that have not added a place yet.
	quick int
	// open is set while the size is Most, whatever the latency.
	open bool
	// These are the times of the latest events. The size does not grow before calm.
	grown, shrunk, moved, released, calm time.Time
}

// NewWindow returns a window without holders.
func NewWindow(b Bounds) *Window {
	return &Window{bounds: b, size: b.First, grown: time.Now(), moved: time.Now()}
}

// Acquire waits for a place. The caller must Release it.
func (w *Window) Acquire() {
	admitted := make(chan struct{})
	w.update(func(time.Time) { w.queue = append(w.queue, admitted) })
	for stall := w.bounds.Stall; stall > 0; {
		select {
		case <-admitted:
			return
		case <-time.After(stall / 2):
		}
		w.update(func(now time.Time) {
			if now.Sub(w.moved) >= stall {
				w.size, w.moved = min(2*w.size, w.bounds.Most), now
			}
		})
	}
	<-admitted
}

// Release gives up a place.
func (w *Window) Release() {
	w.update(func(now time.Time) {
		w.held, w.released = w.held-1, now
		w.grow(now)
	})
}

// Replied takes the latency of a reply that has just arrived.
func (w *Window) Replied(latency time.Duration) {
	w.update(func(now time.Time) {
		switch w.moved = now; {
		case w.open:
		case latency > w.bounds.Slow:
			w.backOff(now, latency)
		case !now.Before(w.calm):
			w.quick++
			if now.Sub(w.grown) >= w.bounds.Pace {
				w.grow(now)
			}
		}
	})
}

func (w *Window) grow(now time.Time) {
	if w.quick > 0 && len(w.queue) > 0 && w.size < w.bounds.Most {
		w.size, w.quick, w.grown = w.size+1, w.quick-1, now
	}
}

func (w *Window) backOff(now time.Time, latency time.Duration) {
	b := &w.bounds
	switch w.quick, w.calm = 0, now.Add(latency); {
	case now.Add(-latency).Before(w.shrunk): // the request met the load of an earlier size
	case max(w.size, w.held) > b.Least:
		w.size, w.shrunk = max(w.size/2, b.Least), now
	default:
		b.Slow = max(b.Slow, min(2*latency, b.Slowest))
	}
}

// Restart begins a phase whose requests may cost much more than the earlier ones. If open is set, the
// latency in that phase says nothing about the load.
func (w *Window) Restart(open bool) {
	w.update(func(now time.Time) {
		w.size, w.quick, w.open, w.grown, w.moved = min(w.size, w.bounds.First), 0, open, now, now
		if open {
			w.size = w.bounds.Most
		}
	})
}

// Empty reports whether no place is held, and since when. That time is zero before the first holder has left.
func (w *Window) Empty() (since time.Time, empty bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.released, w.held == 0
}

// update applies a change, and fills the free places in the order of arrival.
func (w *Window) update(change func(now time.Time)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	now := time.Now()
	for change(now); len(w.queue) > 0 && w.held < w.size; {
		close(w.queue[0])
		w.queue, w.held, w.moved = w.queue[1:], w.held+1, now
	}
}
