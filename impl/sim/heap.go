package sim

import "math/bits"

// eventKind selects the handler of an event. The comment on each kind names the event fields that
// it uses.
type eventKind uint8

const (
	evTick        eventKind = iota // machine: one tick for each of its replicas
	evWork                         // machine, partition: one piece of disk work
	evMessage                      // machine: deliver a message from another replica
	evRequest                      // machine: deliver a client's request
	evAnswer                       // client: deliver a replica's answer
	evWake                         // client: choose the next operation, or send again
	evTimeout                      // client: no answer in time
	evMetaRequest                  // machine: deliver a command to the metadata plane
	evMetaReply                    // client: deliver the metadata plane's reply
	evMetaWork                     // machine: one sync of the metadata plane's replica
	evMetaMessage                  // deliver a message between metadata replicas
	evRestart                      // machine: boot
	evCall                         // machine, or 0: run a scheduled function
)

// event is one entry of the heap. Events are ordered by (at, seq); seq is
// unique, so the order is total and a run is a function of its seed.
type event struct {
	at        int64 // microseconds; never negative
	seq       uint64
	epoch     uint32 // the machine's boot or the client's attempt; stale events are dropped
	slot      int32
	kind      eventKind
	partition uint16
	who       uint16 // machine or client
}

func (e *event) before(o *event) bool { return e.earlier(o) != 0 }

// earlier is 1 if e comes before o, and 0 otherwise. It has no branch, because the
// processor cannot predict the order of events.
func (e *event) earlier(o *event) int {
	_, borrow := bits.Sub64(e.seq, o.seq, 0)
	_, borrow = bits.Sub64(uint64(e.at), uint64(o.at), borrow)
	return int(borrow)
}

// eventHeap is a 4-ary heap. container/heap would allocate for each event, and pushes and
// pops dominate a run.
type eventHeap struct{ list []event }

func (h *eventHeap) push(e event) {
	h.list = append(h.list, e)
	l := h.list
	i := len(l) - 1
	for i > 0 {
		up := (i - 1) / 4
		if !e.before(&l[up]) {
			break
		}
		l[i] = l[up]
		i = up
	}
	l[i] = e
}

func (h *eventHeap) pop() event {
	l := h.list
	top := l[0]
	last := l[len(l)-1]
	l = l[:len(l)-1]
	h.list = l
	if len(l) == 0 {
		return top
	}
	i := 0
	for {
		child := 4*i + 1
		if child >= len(l) {
			break
		}
		least := child
		for c := child + 1; c < child+4 && c < len(l); c++ {
			least += (c - least) & -l[c].earlier(&l[least])
		}
		if !l[least].before(&last) {
			break
		}
		l[i] = l[least]
		i = least
	}
	l[i] = last
	return top
}

// A slab holds the payloads of events. It keeps heap entries small and reuses its memory.
type slab[T any] struct {
	list []T
	free []int32
}

func (s *slab[T]) put(v T) int32 {
	if n := len(s.free); n > 0 {
		i := s.free[n-1]
		s.free = s.free[:n-1]
		s.list[i] = v
		return i
	}
	s.list = append(s.list, v)
	return int32(len(s.list) - 1)
}

func (s *slab[T]) take(i int32) T {
	v := s.list[i]
	var zero T
	s.list[i] = zero
	s.free = append(s.free, i)
	return v
}

func (s *slab[T]) len() int { return len(s.list) - len(s.free) }
