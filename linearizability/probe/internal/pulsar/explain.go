package pulsar

import (
	"fmt"
	"strings"

	"purgelab/linearizability/probe/internal/target"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Setup describes, for a bug report, how to create the Pulsar topic and its subscriptions.
func (b *broker) Setup() []string {
	return []string{fmt.Sprintf("Create the topic `%s` without partitions, and the subscriptions `%s` at its earliest position.",
		b.path, strings.Join(target.Keys, "`, `"))}
}

// Explain describes request o in Pulsar's terms, for a bug report.
func (b *broker) Explain(o *operation.Op) string {
	switch ask := &o.Ask; {
	case o.F == operation.Append:
		return fmt.Sprintf("Produce `%s` without batching, and take the ledger and entry", ask.Payloads[0])
	case o.F == operation.Purge && ask.Key == "":
		return fmt.Sprintf("`DELETE /admin/v2/%s/truncate`", b.path)
	case o.F == operation.Purge:
		return fmt.Sprintf("`POST /admin/v2/%s/subscription/%s/skip_all`", b.path, ask.Key)
	case o.F == operation.Settle:
		return fmt.Sprintf("Attach a consumer to `%s`, acknowledge `%s`, and wait until `internalStats` shows that", ask.Key, ask.Payloads[0])
	case o.F != operation.Poll:
		return ""
	case ask.Strategy == op.First:
		return fmt.Sprintf("Open a reader at the earliest position, and take at most %d messages", *ask.Max)
	default:
		return fmt.Sprintf("Attach an exclusive consumer to `%s`, take at most %d messages, and close it", ask.Key, *ask.Max)
	}
}
