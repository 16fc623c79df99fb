// Package external probes any broker through an adapter program that speaks JSON lines.
// docs/adapters.md describes the protocol.
//
// Each connection is one process of the program, unless many topics share a pool. A request is the f and value of a
// history's invoke event, and its response is the type and value of the completion.
package external

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/internal/jsonl"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Target probes any broker through an adapter program that the user supplies.
var Target = adapter.Target{Name: "exec", Nodes: []int{1, 2, 3, 4, 5}, Search: adapter.Search{Topics: 300}, Launch: launch, Open: open, Pool: newPool}

// silenceHint is how long the adapter program may take to answer the request "create" before the
// probe prints a hint about the usual cause.
const silenceHint = 5 * time.Second

type broker struct {
	adapter.Config
	fences   bool
	features []operation.Feature
	contract contract.Contract // declared by the adapter
	// needsPositions is set if requests take opaque positions, which only append replies provide.
	needsPositions bool
	exits          *exits
	// served holds the names of the requests that have succeeded on this topic. A refusal is no success,
	// because a broker may check the arguments before the permission.
	served sync.Map
	// startup is how long a new process has taken to respond to "create", in nanoseconds.
	startup *atomic.Int64
	// worker is the process that the topic shares with others, or nil. pinned is set with it.
	worker *worker
	pinned *pinnedWorkers
	// creator, if not nil, passes the process that has created the topic on to its first client.
	creator chan program
}

// declaration is the adapter program's response to the request "create", in which it describes its
// broker.
type declaration struct {
	adapter.Profile
	// Fences declares that the broker fences earlier requests; see Resolver.
	Fences bool `json:"fences"`
}

// Resolver implements adapter.Fencing. It returns a predicate on the writes acknowledged after a restart.
// A true result means that earlier requests of unknown outcome can no longer take effect. It is true for
// any append if the adapter program declares that guarantee for its broker. Otherwise it is never true.
func (b *broker) Resolver(*operation.Op) func(*operation.Op) bool {
	return func(o *operation.Op) bool { return b.fences && o.F == operation.Append }
}

func open(config adapter.Config) (adapter.Broker, error) {
	return &broker{Config: config, exits: newExits(), startup: new(atomic.Int64)}, nil
}

type client struct {
	broker  *broker
	program program
}

func (b *broker) Connect(_ context.Context, node int) (adapter.Client, error) { return b.connect(node) }

func (b *broker) connect(node int) (*client, error) {
	if b.worker != nil {
		return &client{broker: b, program: b.worker}, nil
	}
	select {
	case p := <-b.creator:
		return &client{broker: b, program: p}, nil
	default:
	}
	p, err := b.start(node)
	return &client{broker: b, program: p}, err
}

// KeepProcess implements adapter.ProcessKeeping.
func (b *broker) KeepProcess() (release func()) {
	b.creator = make(chan program, 1)
	return func() {
		if len(b.creator) > 0 {
			(<-b.creator).close()
		}
	}
}

func (c *client) Close() { c.program.close() }

// Startup implements adapter.Starting.
func (c *client) Startup() time.Duration {
	if c.program.started() {
		return 0
	}
	return time.Duration(c.broker.startup.Load())
}

func invalid(f string, err error) error {
	return fmt.Errorf("%w to %s: %w", adapter.ErrProtocol, f, err)
}

// invalidValue is invalid for an error that quotes a value of the response.
func (b *broker) invalidValue(f string, err error) error {
	return invalid(f, errors.New(b.Redact.Mistake(err.Error())))
}

// parse returns the value of a response line of the type "ok", and an error for any other.
func (b *broker) parse(f string, line []byte) (json.RawMessage, error) {
	var response struct {
		Type  string
		Value json.RawMessage
	}
	if err := json.Unmarshal(line, &response); err != nil || !slices.Contains([]string{"ok", "fail", "info"}, response.Type) {
		return nil, invalid(f, fmt.Errorf(`%q is not a JSON object with the type "ok", "fail" or "info"`, b.quote(line)))
	}
	b.checkEnvelope(f, line)
	if response.Type == "ok" {
		return json.RawMessage(cmp.Or(string(response.Value), "{}")), nil
	}
	var failure struct {
		Note, Limit string
		ErrorReply  string `json:"error_reply"`
	}
	_ = json.Unmarshal(response.Value, &failure) // the note is optional
	err := errors.New(cmp.Or(b.Redact.Text(cmp.Or(failure.Limit, failure.ErrorReply, failure.Note)), "the adapter gave no reason"))
	if failure.Limit != "" {
		err = adapter.Limit(err)
	}
	if response.Type == "fail" {
		err = adapter.NoEffect(err)
	}
	// Only a reply shows that an append or a purge had no effect, unless nothing could be sent. If
	// none has ever succeeded, the client may lack the permission.
	if _, served := b.served.Load(f); failure.ErrorReply != "" || served && response.Type == "fail" && (f == operation.Append || f == operation.Purge || f == operation.DeleteRecords) {
		err = adapter.Reply(err)
	}
	return nil, err
}

// quote returns a line that is no response, for an error.
func (b *broker) quote(line []byte) string {
	return excerpt.Value(b.Redact.MalformedLine(string(line)))
}

// checkEnvelope warns of unknown top-level fields in a response.
func (b *broker) checkEnvelope(f string, line []byte) {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(line, &fields) // parse has parsed the line
	for name := range fields {
		if !slices.Contains([]string{"type", "value", "f"}, strings.ToLower(name)) {
			b.Warn("the adapter's response to %s has the unknown field %q beside its value", f, excerpt.Value(b.Redact.UnknownWord(name)))
		}
	}
}

func (c *client) Do(ctx context.Context, o *operation.Op) (operation.Answer, error) {
	response, err := c.program.call(ctx, c.broker, o.F, kindOf(o), jsonl.AppendRequest(nil, o))
	if err != nil {
		return operation.Answer{}, err
	}
	answered, err := c.broker.parseAnswer(o.F, o, response)
	if err != nil {
		return operation.Answer{}, err
	}
	if err := c.broker.checkAnswer(answered); err != nil {
		return operation.Answer{}, invalid(o.F, err)
	}
	if answered.Answer.Code == op.OK {
		c.broker.served.Store(o.F, true)
	}
	if answered.Unread() {
		c.broker.Doubt(errors.New(`the adapter's response to poll has no records, so it cannot be checked; an empty poll is {"records":[]}`))
	}
	return answered.Answer, nil
}

// parseAnswer returns o with the answer that the adapter gave to the request named f. The history reader
// defines the values, so it parses them too.
func (b *broker) parseAnswer(f string, o *operation.Op, response json.RawMessage) (_ *operation.Op, err error) {
	var text bytes.Buffer
	_ = b.contract.Declaration().Write(&text) // a Buffer does not fail
	text.Write(jsonl.AppendInvocation(nil, o, jsonl.Time{Number: 1}))
	text.Write(jsonl.AppendResponse(nil, o, response, jsonl.Time{Number: 2}))
	var reader foreign.Reader
	var recording *foreign.Recording
	if err = reader.Add("response", foreign.Purgelab, &text); err == nil {
		recording, err = reader.Finish()
	}
	if e, ok := errors.AsType[*foreign.Error](err); ok {
		err = e.Err
	}
	if err != nil {
		return nil, b.invalidValue(f, err)
	}
	if !recording.Ops[0].HasAnswer() || recording.Restrictions != nil {
		return nil, invalid(f, errors.New("code: expected a reply code of the contract; report any other error as the request's failure"))
	}
	for _, note := range recording.Notes {
		b.Warn("in the adapter's response to %s, %s: %s", f, b.Redact.Mistake(note.What), b.Redact.UnknownWord(note.Why))
	}
	return &recording.Ops[0], nil
}

// checkAnswer returns an error for an adapter response that would make the history uncheckable, so
// that the problem is reported at once.
func (b *broker) checkAnswer(o *operation.Op) error {
	if b.needsPositions && o.F == operation.Append && o.Answer.Code == op.OK && o.Answer.Position == nil {
		return errors.New("position: required, because poll-offset and purge-below name only positions that appends have returned")
	}
	if b.hasPassword(o.Answer.Position) || slices.ContainsFunc(o.Answer.Records, func(r operation.Record) bool { return b.hasPassword(r.At) }) {
		return errors.New("a position contains one of your passwords, and the history cannot omit a position; let the adapter leave that part out")
	}
	if err := b.contract.Accepts(o); err != nil {
		return errors.New(b.Redact.Mistake(err.Error()))
	}
	return nil
}

func (b *broker) hasPassword(at *operation.Position) bool {
	return at != nil && at.Opaque() && b.Redact.HasPassword(at.String())
}

// request sends a request that no history records, on a new connection to a node.
func (b *broker) request(ctx context.Context, node int, f string, value []byte) (json.RawMessage, error) {
	c, err := b.connect(node)
	if err != nil {
		return nil, err
	}
	response, err := c.program.call(ctx, b, f, f, value)
	// The first client can reuse this process only if there is one node, and if ctx has not ended and closed its output.
	if f == "create" && err == nil && ctx.Err() == nil && b.creator != nil && len(b.Addrs) <= 1 {
		b.creator <- c.program
	} else {
		c.Close()
	}
	return response, err
}

func (b *broker) Create(ctx context.Context) (adapter.Profile, error) {
	hint := time.AfterFunc(silenceHint, func() {
		b.Warn("the adapter has not responded to create within %s; does it flush its output after each line?", silenceHint)
	})
	value, err := b.request(ctx, 0, "create", []byte("{}"))
	hint.Stop()
	if err != nil {
		return adapter.Profile{}, err
	}
	var d declaration
	decoder := json.NewDecoder(strings.NewReader(string(value)))
	decoder.DisallowUnknownFields()
	if err = decoder.Decode(&d); err == nil {
		b.contract, err = contract.Find(d.Semantics)
	}
	if err == nil {
		err = d.validate(&b.contract)
	}
	if err != nil {
		return adapter.Profile{}, b.invalidValue("create", err)
	}
	b.features, d.Version = d.Features, b.Redact.Version(d.Version)
	b.fences, b.needsPositions = d.Fences, b.contract.HasOpaquePositions() && (d.Has(operation.FeaturePollOffset) || d.Has(operation.FeaturePurgeBelow))
	// Concurrent clients may re-create the topic only in a script on one node, where the probe knows which requests overlap
	// the re-creation. Otherwise a delayed request for the old topic could reach the new one unnoticed.
	if !b.Sequential && (!b.Races || b.Replicas > 1) {
		d.Omitted = append(d.Omitted, string(operation.FeatureRecreateTopic))
	}
	return d.Profile, nil
}

func (d *declaration) validate(c *contract.Contract) error {
	for _, f := range d.Features {
		if !slices.Contains(adapter.Declarable, f) {
			return fmt.Errorf("unknown feature %q; the features are %v", f, adapter.Declarable)
		}
	}
	for _, name := range d.Omitted {
		if !slices.Contains(adapter.Omittable, operation.Feature(name)) {
			return fmt.Errorf("without: unknown request %q; the requests are %v", name, adapter.Omittable)
		}
	}
	if _, err := c.Weaken(d.Allow); err != nil {
		return err
	}
	switch {
	case c.HasOpaquePositions() && d.Has(operation.FeatureSubjects):
		return fmt.Errorf("the contract %s has no subjects", d.Semantics)
	case d.Has(adapter.Elects) && !d.Has(adapter.NamesLeader):
		return fmt.Errorf("the feature %s needs %s", adapter.Elects, adapter.NamesLeader)
	case d.DeliveryLimit != nil && (*d.DeliveryLimit < 0 || *d.DeliveryLimit > math.MaxInt32):
		return fmt.Errorf("delivery_limit must be between 0 and %d", math.MaxInt32)
	case min(d.MaxAppend, d.MaxRead, d.MaxPull) < 0:
		return errors.New("max_append, max_read and max_pull must not be negative")
	}
	return nil
}

func (b *broker) Delete(ctx context.Context) error {
	_, err := b.request(ctx, 0, "delete", []byte("{}"))
	return err
}
