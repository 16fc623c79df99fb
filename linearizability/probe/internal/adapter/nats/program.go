package nats

import (
	_ "embed"
	"fmt"
	"go/format"
	"strings"
	"text/template"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

//go:embed program.tmpl
var programText string

// Program implements adapter.Programming with a Go program on nats.go.
func (b *broker) Program(r *adapter.Reproducer) (string, error) {
	t, err := template.New("main.go").Funcs(template.FuncMap{"send": b.programCall}).Parse(programText)
	if err != nil {
		return "", err
	}
	data := struct {
		*adapter.Reproducer
		Topic, URLs    string
		Setup          []string
		Nodes          int
		Starts, Gets   bool
		Pulls, Times   bool
		Window, Lowers bool
		Lifetime       time.Duration
	}{Reproducer: r, Topic: b.Topic, URLs: strings.Join(b.Addrs, ","), Nodes: b.Replicas, Starts: b.Local && !r.Has(adapter.Manual)}
	if r.Exits && !data.Starts {
		return "", nil
	}
	data.Window, data.Lowers, data.Lifetime = b.window() > 0, r.HasRequest(b.lowersLimit), b.lifetime()
	data.Pulls = r.HasRequest(func(o *operation.Op) bool {
		return o.F == operation.Poll && (o.Ask.Strategy == op.Next || b.needsConsumer(&o.Ask))
	})
	data.Times = r.HasRequest(func(o *operation.Op) bool { return o.Ask.Strategy == op.AtTimestamp })
	data.Gets = r.HasRequest(func(o *operation.Op) bool { return o.F == operation.Poll && o.Ask.Strategy != op.Next })
	for _, request := range b.setupRequests(r.Consumers) {
		data.Setup = append(data.Setup, fmt.Sprintf("(%q, %#q)", request.api, encode(request.config)))
	}
	var text strings.Builder
	if err := t.Execute(&text, data); err != nil {
		return "", err
	}
	source, err := format.Source([]byte(text.String()))
	if err != nil {
		return "", err
	}
	servers := "It needs a running server without the stream, which it creates and deletes."
	if data.Starts {
		servers = "It starts the `nats-server` of the PATH on new data, with the configuration files below."
	}
	return fmt.Sprintf("Save this as `main.go`, and run `go mod init repro && go mod tidy && go run .`. %s\n\n```go\n%s```\n", servers, source), nil
}

// programCall returns the method call with which the program sends a request.
func (b *broker) programCall(r adapter.Request) string {
	c := &client{broker: b, stream: b.Topic}
	switch ask := &r.Ask; {
	case r.F == operation.Append:
		return fmt.Sprintf("publish(%q, %q, %q, %q)", c.subject(ask.Subject), ask.Payloads[0], rollupValues[ask.Rollup], ask.DedupID)
	case r.F == operation.CreateTopic:
		return fmt.Sprintf("api(%q, %#q).or(\"ok\")", b.createAgain().api, encode(b.createAgain().config))
	case r.DeletesMessage():
		return fmt.Sprintf("deleteMessage(%#q)", encode(deleteRequest(r.Op)))
	case r.F == operation.Count && ask.Key != "":
		return fmt.Sprintf("pending(%q)", ask.Key)
	case r.F == operation.Count:
		return fmt.Sprintf("count(%q)", c.subject(ask.Subject))
	case r.Repositions():
		request := b.consumerRequest(r.Op)
		return fmt.Sprintf("api(%q, %#q).or(\"ok\")", request.api, encode(request.config))
	case r.F == operation.RecreateTopic:
		return "recreate()"
	case b.lowersLimit(r.Op):
		return fmt.Sprintf("lowerLimit(%#q, %#q)", encode(b.limitedConfig(*ask.Keep)), encode(b.streamConfig()))
	case r.F == operation.Purge:
		return fmt.Sprintf("purge(%#q)", encode(c.purgeRequest(ask)))
	case r.F == operation.ListOffsets && ask.Which == op.EarliestOffset:
		return "firstSeq()"
	case r.F == operation.ListOffsets:
		return "nextSeq()"
	case r.F == operation.Settle:
		return fmt.Sprintf(`respond(%q, %q, "+ACK")`, ask.Key, ask.Payloads[0])
	case r.F == operation.Return:
		return fmt.Sprintf(`respond(%q, %q, "-NAK")`, ask.Key, ask.Payloads[0])
	case ask.Strategy == op.Next:
		return fmt.Sprintf("fetch(%q, %d)", ask.Key, *ask.Max)
	case b.needsConsumer(ask):
		return fmt.Sprintf("fetchNew(%s, %d)", withTime(r, c.newConsumerConfig(ask)), *ask.Max)
	default:
		return fmt.Sprintf("get(%s)", withTime(r, c.getRequest(ask)))
	}
}

// withTime returns the expression for the body of a request. If that has the timestamp of a message, the
// program looks it up, because it differs in each run.
func withTime(r adapter.Request, body map[string]any) string {
	if r.TimeOf == nil {
		return fmt.Sprintf("%#q", encode(body))
	}
	return fmt.Sprintf("fmt.Sprintf(%#q, timeOf(%s, %d))", strings.Replace(encode(body), startTime(&r.Ask), "%s", 1), r.TimeOf.At, *r.Ask.Timestamp-*r.TimeOf.Timestamp)
}
