package kafkarecord

// An empty Fetch below the high watermark for which the protocol has no reason may come from a slow broker. It enters the
// history only if it is repeated, and the record never comes. A record that comes at another level of isolation, or
// only to the recorder, does not show that the client could have got it.

// stalledFetches is the number of empty replies at one offset that show a record to be missing, unless it comes later.
const stalledFetches = 3

// withheld is the last of some empty replies at one offset.
type withheld struct {
	*operation
	offset, returned int64
	count            int
	// stored is set if a reply had shown an end above the offset, and servedRecorder once the recorder has got the record.
	stored, servedRecorder bool
}

// stalls holds the withheld replies of a partition, by level of isolation. Each may be nil.
type stalls struct{ ofClients, ofRecorder [2]*withheld }

func (s *stalls) of(own, committed bool) **withheld {
	level := 0
	if committed {
		level = readCommitted
	}
	if own {
		return &s.ofRecorder[level]
	}
	return &s.ofClients[level]
}

// serve records a reply that has the offsets from one up to another.
func (s *stalls) serve(own, committed bool, from, to int64) {
	for _, ofRecorder := range []bool{false, true} {
		switch w := s.of(ofRecorder, committed); {
		case *w == nil || (*w).offset < from || to <= (*w).offset:
		case own && !ofRecorder && (*w).stored:
			(*w).servedRecorder = true
		default:
			*w = nil
		}
	}
}

func (c *connection) withhold(o *operation, offset int64, committed bool, now int64) {
	c.omit(shortFetches)
	p := o.partition
	w := p.withheld.of(c.own, committed)
	if *w != nil && (*w).offset < p.start {
		c.release(w)
	}
	switch last := *w; {
	case last == nil || offset < last.offset:
		*w = &withheld{operation: o, offset: offset, returned: now, count: 1, stored: offset < p.end}
	case offset == last.offset:
		*w = &withheld{o, offset, now, last.count + 1, offset < p.end, last.servedRecorder}
	}
}

// writeWithheld ends the wait for the records of a partition, because they can no longer come.
func (r *Recorder) writeWithheld(p *partition) {
	for level := range p.withheld.ofClients {
		r.release(&p.withheld.ofClients[level])
		r.release(&p.withheld.ofRecorder[level])
	}
}

func (r *Recorder) release(slot **withheld) {
	switch w := *slot; {
	case w == nil || w.count < stalledFetches:
	case w.servedRecorder:
		r.leaveUnchecked(w.partition.topic, stalledClients)
	default:
		r.omitted[shortFetches]--
		w.complete(w.returned, answered, append(fields(nil).key("records"), "[]"...))
	}
	*slot = nil
}
