package rabbitmq

import (
	"fmt"

	"purgelab/linearizability/foreign"
)

// Setup describes, for a bug report, how to declare the quorum queue.
func (b *broker) Setup() []string {
	return []string{fmt.Sprintf("Declare the durable quorum queue `%s`. Each connection has one channel, in confirm mode.", b.Topic)}
}

// Explain describes request o as an AMQP method, for a bug report.
func (b *broker) Explain(o *foreign.Op) string {
	switch o.F {
	case foreign.Append:
		return fmt.Sprintf("`basic.publish` of the persistent message `%s`, and wait for the confirm", o.Ask.Payloads[0])
	case foreign.Purge:
		return "`queue.purge`"
	case foreign.Poll:
		return "`basic.get` with manual acknowledgement"
	case foreign.Settle:
		return fmt.Sprintf("`basic.ack` of `%s`", o.Ask.Payloads[0])
	case foreign.Return:
		return fmt.Sprintf("`basic.nack` of `%s` with requeue, or close its channel", o.Ask.Payloads[0])
	}
	return ""
}
