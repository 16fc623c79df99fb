package sim

import (
	"slices"

	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/transfer"
	"purgelab/model/op"
)

// Moves holds a run's snapshot transfer statistics, such as how many transfers were started,
// resumed, completed or refused, and how many faults were injected into them.
type Moves struct {
	Compacted   int `json:"compacted,omitempty"`   // journals that dropped ops
	Offered     int `json:"offered,omitempty"`     // checkpoints that were offered
	Started     int `json:"started,omitempty"`     // transfers that started from nothing
	Resumed     int `json:"resumed,omitempty"`     // transfers that resumed from staged data
	Elsewhere   int `json:"elsewhere,omitempty"`   // of those, transfers from a different sender
	Interrupted int `json:"interrupted,omitempty"` // transfers that ended without an install
	Completed   int `json:"completed,omitempty"`   // installs
	Purged      int `json:"purged,omitempty"`      // purges during a transfer
	// Faults injected into the messages of transfers.
	FlippedChunks    int `json:"flippedChunks,omitempty"`
	FlippedManifests int `json:"flippedManifests,omitempty"`
	Late             int `json:"late,omitempty"` // delayed duplicates
	// Refused counts refusals by reason, in the order of transfer.Reasons.
	Refused []int `json:"refused,omitempty"`
}

// transfers tracks the snapshot transfers of one partition, by receiving machine.
type transfers struct {
	on     []bool
	from   []int     // the sender of the staged data
	purged op.Number // the last purge that was counted
}

// note updates the snapshot transfer statistics from one trace event. The statistics include the
// purges that overlap a transfer, each counted once, when the first replica applies it. In the
// advance design, every DeleteRecords is such a purge.
func (m *Moves) note(e *observe.Event, p *transfers, d replica.Design) {
	pulling := p.on
	end := func() {
		if pulling[e.Replica] {
			m.Interrupted++
		}
		pulling[e.Replica] = false
	}
	switch e.Action {
	case observe.Compact:
		m.Compacted++
	case observe.OfferTransfer:
		m.Offered++
	case observe.StageManifest:
		end()
		pulling[e.Replica] = true
		if e.Kind == "resumed" {
			m.Resumed++
			if e.Peer != p.from[e.Replica] {
				m.Elsewhere++
			}
		} else {
			m.Started++
		}
		p.from[e.Replica] = e.Peer
	case observe.CommitInstall:
		m.Completed++
		pulling[e.Replica] = false
	case observe.CopyState: // the base of a new incarnation, which may need no transfer
		if pulling[e.Replica] {
			m.Completed++
		}
		pulling[e.Replica] = false
	case observe.DropTransfer, observe.ProcessCrash, observe.PowerLoss:
		end()
	case observe.RefuseTransfer:
		if m.Refused == nil {
			m.Refused = make([]int, len(transfer.Reasons))
		}
		for i, r := range transfer.Reasons {
			if string(r) == e.Kind {
				m.Refused[i]++
			}
		}
	case observe.PurgeComplete:
		m.purge(op.Number(e.Generation), p)
	case observe.Materialize:
		if d == replica.Advance && e.Kind == "advance" {
			m.purge(e.Op, p)
		}
	}
}

// purge increments m.Purged, the count of purges that overlap a snapshot transfer, if a transfer is in
// progress. n identifies the purge, so that it counts only once although every replica reports it.
func (m *Moves) purge(n op.Number, p *transfers) {
	if n > p.purged && slices.Contains(p.on, true) {
		m.Purged++
	}
	p.purged = max(p.purged, n)
}

// Refused returns the name of the counter of snapshot transfers that were refused for reason r.
func Refused(r transfer.Reason) string { return "transfers refused, " + string(r) }

// each calls f with the name and value of every snapshot transfer counter.
func (m *Moves) each(f func(name string, n int)) {
	f("journals compacted", m.Compacted)
	f("transfers offered", m.Offered)
	f("transfers started", m.Started)
	f("transfers resumed", m.Resumed)
	f("transfers resumed elsewhere", m.Elsewhere)
	f("transfers interrupted", m.Interrupted)
	f("transfers completed", m.Completed)
	f("purges amid a transfer", m.Purged)
	f("chunks flipped in a transfer", m.FlippedChunks)
	f("manifests flipped in a transfer", m.FlippedManifests)
	f("late messages of a transfer", m.Late)
	for i, r := range transfer.Reasons {
		n := 0
		if m.Refused != nil {
			n = m.Refused[i]
		}
		f(Refused(r), n)
	}
}

func (m *Moves) add(o *Moves) {
	m.Compacted += o.Compacted
	m.Offered += o.Offered
	m.Started += o.Started
	m.Resumed += o.Resumed
	m.Elsewhere += o.Elsewhere
	m.Interrupted += o.Interrupted
	m.Completed += o.Completed
	m.Purged += o.Purged
	m.FlippedChunks += o.FlippedChunks
	m.FlippedManifests += o.FlippedManifests
	m.Late += o.Late
	if o.Refused != nil && m.Refused == nil {
		m.Refused = make([]int, len(transfer.Reasons))
	}
	for i, n := range o.Refused {
		m.Refused[i] += n
	}
}
