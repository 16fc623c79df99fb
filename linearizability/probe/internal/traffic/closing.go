package traffic

import (
	"context"
	"slices"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// firstExtraProcess lies above the processes of the clients and of their unconfirmed acks.
const firstExtraProcess = 1_000_000

// extraProcess returns an unused process for the next operation, which stays pending while its client goes on.
func (t *Traffic) extraProcess() int { return firstExtraProcess + t.recorder.lineCount() }

// CloseConnection closes the connection of the client that polls the consumers. If the connection is a
// channel, the broker must return its unacknowledged messages, but may take some time. The history
// records each as a nak that lasts until awaitReturns ends it.
func (p *Player) CloseConnection() {
	c := p.clients[0]
	for _, d := range c.held {
		if o := d.request(operation.Return); p.profile.Has(adapter.Channels) {
			o.Process = p.extraProcess()
			p.recorder.invoke(&o)
			p.returning = append(p.returning, o)
		}
	}
	c.held = nil
	c.disconnect()
}

// trackReturns ends the returns that a request has settled: a poll shows that one has happened, and after
// a purge or a re-creation nothing can show it.
func (p *Player) trackReturns(o *operation.Op) {
	if o.Removes() || o.F == operation.RecreateTopic {
		p.endReturns(errClosed, func(op.Payload) bool { return true })
	}
	p.endReturns(nil, func(m op.Payload) bool {
		return slices.ContainsFunc(o.Answer.Records, func(r operation.Record) bool { return r.Payload == m })
	})
}

// endReturns records the end of the pending returns of some messages. A failure leaves their outcome unknown.
func (p *Player) endReturns(failure error, ended func(op.Payload) bool) {
	p.returning = slices.DeleteFunc(p.returning, func(pending operation.Op) bool {
		done := ended(pending.Ask.Payloads[0])
		if done {
			p.recorder.complete(&pending, failure)
		}
		return done
	})
}

// awaitReturns drains the queue until the messages of the closed channels have come again. After
// Options.SettleTimeout it records the other returns as done, so that the checker demands their messages.
func (p *Player) awaitReturns(ctx context.Context) error {
	w := p.newWait(ctx)
	err := w.until(ctx, func() (bool, error) {
		if len(p.returning) == 0 {
			return true, nil
		}
		got, err := p.period.drain(ctx, adapter.Keys[0], 0)
		p.endReturns(nil, func(m op.Payload) bool { return got[m] })
		return len(p.returning) == 0, err
	})
	if err != nil {
		return err
	}
	if w.expired && !p.violated {
		p.overdue++
	}
	p.endReturns(nil, func(op.Payload) bool { return true })
	return nil
}
