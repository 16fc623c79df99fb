package form

import "io"

// batch holds several parsed JSON or EDN values, and the memory of their nested items. A read-ahead
// goroutine hands values over in batches, to reduce channel operations.
type batch struct {
	forms  []Value
	levels *[maxDepth + 1][]Value
	err    error // the error that followed the last form, if any
}

const (
	batchValues = 2048 // number of values at which a batch is full
	batches     = 3
)

// Each calls visit for every remaining top-level value, until visit or the stream returns an error. A
// value is valid only during its visit. In a long stream another goroutine reads ahead, and has ended
// when Each returns.
func (r *Reader) Each(visit func(*Value) error) (err error) {
	var v Value
	for r.offset() < windowSize { // the batches would cost a short stream more than its parsing
		if v, err = r.Next(); err == io.EOF {
			return nil
		} else if err == nil {
			err = visit(&v)
		}
		if err != nil {
			return err
		}
	}
	return r.eachReadingAhead(visit)
}

func (r *Reader) eachReadingAhead(visit func(*Value) error) error {
	free, full := make(chan *batch, batches), make(chan *batch, batches)
	for range batches {
		free <- &batch{levels: new([maxDepth + 1][]Value)}
	}
	go func() {
		defer close(full)
		for b := range free {
			r.fillBatch(b)
			full <- b
			if b.err != nil {
				return
			}
		}
	}()
	defer func() {
		close(free)
		for range full {
		}
	}()
	for b := range full {
		for i := range b.forms {
			if err := visit(&b.forms[i]); err != nil {
				return err
			}
		}
		if b.err == io.EOF {
			break
		} else if b.err != nil {
			return b.err
		}
		free <- b
	}
	return nil
}

func (r *Reader) fillBatch(b *batch) {
	r.levels, b.forms = b.levels, b.forms[:0]
	for d := range r.deepest + 1 {
		r.levels[d] = r.levels[d][:0]
	}
	for values := 0; values < batchValues && b.err == nil; values += r.values {
		var v Value
		if v, b.err = r.next(); b.err == nil {
			b.forms = append(b.forms, v)
		}
	}
}
