package broker

import (
	"purgelab/model/broker/internal/offsets"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Break is a record of a poll that has the offset Got, where every log would have given Want or nothing.
type Break struct {
	Want, Got int64
	// First marks the poll's first record, for which Want is the offset that the poll asked for.
	First bool
}

// FindBreak returns a record that is out of sequence whatever a log holds, or nil. It prefers one after the first. Every
// record of the poll must have its offset. The appends are those of its payloads, and show which can share a batch.
func (r *Rules) FindBreak(poll *operation.Op, appends []*operation.Op) *Break {
	gaps, records := r.HasGaps(), poll.Answer.Records
	breaks := func(want, got int64) bool { return got < want || got > want && !gaps }
	for k := 1; k < len(records); k++ {
		if want, got := records[k-1].At.Offset+1, records[k].At.Offset; breaks(want, got) {
			return &Break{Want: want, Got: got}
		}
	}
	asked, first := offsets.Of(poll.Ask.At), records[0].At.Offset
	if poll.Ask.Strategy != op.AtOffset || asked == offsets.Unknown || !breaks(asked, first) {
		return nil
	}
	var unplaced []operation.Op
	for _, o := range appends {
		a := *o
		a.Answer.Position = nil // a retry may have stored the records at other offsets too
		unplaced = append(unplaced, a)
	}
	if r.WholeBatches && batchHead(poll, originsOf(unplaced)) > 0 {
		return nil
	}
	return &Break{Want: asked, Got: first, First: true}
}
