package script

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/fault"
	"purgelab/linearizability/probe/internal/traffic"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Stage holds the clients and the fault injector with which a script runs.
type Stage struct {
	Traffic *traffic.Traffic
	Nemesis Injector
	// Jitter, if not nil, varies the delay of each racing step, between 0 and twice its value.
	Jitter *rand.Rand
	// EndsWithTrace ends the script when a trace has recorded its calls, without the final reads.
	EndsWithTrace bool
	// Brief shortens the final reads; see traffic.Player.ReadBriefly.
	Brief bool
	// Await calls a function that retries until its context is done, and ends that context after a
	// timeout.
	Await func(context.Context, func(context.Context) error) error
	// NodeDown reports whether a node's process has ended.
	NodeDown func() bool
}

// Injector injects the faults of a script and keeps its time. A fault.Nemesis does so for one script,
// and a fault.Member for a script that shares its broker with others.
type Injector interface {
	// Approach lets the scripts of a batch reach a fault together. It is called before the request that
	// directly precedes the fault or, if there is none, before the fault itself.
	Approach(context.Context) error
	Choose(context.Context, fault.Role) []int
	Begin(ctx context.Context, nodes []int, e fault.Event) error
	Active() bool
	Heal(context.Context) error
	Elect(context.Context) error
	Snapshot(context.Context) error
	KillCatchUp(context.Context) error
	EndTransfer()
	AwaitCall(ctx context.Context, recovers func(context.Context) error) error
	Hold(context.Context, fault.Event, fault.Race) error
	WriteBack(context.Context) error
	WatchIdle(context.Context) error
	// Idle waits for the length of a wait step.
	Idle(context.Context, time.Duration)
}

// Played is the result of running one step of a script: its lines in the history, or why it was
// skipped.
type Played struct {
	// Lines holds the history's lines of the step's operations.
	Lines []int
	// Skipped says why the step could not run, or is empty.
	Skipped string
	// Excused is set if an I/O error may have stopped the node, so that the script is complete without the step.
	Excused bool
	// Failed is the error that a request got although no fault was active or raced with it.
	Failed error
	// Unanswered is the error of a purge, or of any write of a script that compacts, that the script sent during a fault,
	// and that the running nodes never answered.
	Unanswered error
	// RaceError is the error that the step got while it raced with another request, and no other fault was active.
	RaceError error
	// Hang is the timeout that the step met between a failed call and the node's restart.
	Hang error
	// Leads says, for a fault of one node, whether that node led each consumer. It lacks those for which that is not known.
	Leads map[string]bool

	// unserved is the request that repeatUnserved or confirmHang must send, or nil.
	unserved *operation.Op
}

// IncompleteError says that a script ran to its end, although one of its steps did not run or failed.
type IncompleteError struct{ error }

// Incomplete returns an IncompleteError if a step of the script did not run, or failed without a fault. A
// history without a violation then does not show that the broker passes the script.
func (s *Script) Incomplete(played []Played) error {
	for i, step := range s.Steps {
		name := fmt.Sprintf("the step on line %d", step.Line)
		if step.Line == 0 {
			name = fmt.Sprintf("the step %q", step.String())
		}
		switch {
		case played[i].Skipped != "" && !played[i].Excused:
			return IncompleteError{fmt.Errorf("%s could not run: %s", name, played[i].Skipped)}
		case played[i].Failed != nil:
			return IncompleteError{fmt.Errorf("%s failed without a fault: %s", name, played[i].Failed)}
		case played[i].Unanswered != nil:
			return IncompleteError{fmt.Errorf("%s may never have taken effect, because the broker did not answer it during the fault: %s", name, played[i].Unanswered)}
		}
	}
	return nil
}

// Check returns an error unless the broker that profile describes supports every request in the
// script.
func (s *Script) Check(profile *adapter.Profile) error {
	if s.RacesRecreation() && profile.Has(adapter.Recreate) && !profile.Has(operation.FeatureRecreateTopic) {
		return fmt.Errorf("on this target, no request can overlap %s", operation.RecreateTopic)
	}
	for i := range s.Steps {
		step := &s.Steps[i]
		o := step.request()
		if step.Verb == Snapshot && !profile.Has(adapter.Snapshot) {
			return fmt.Errorf("line %d: %s needs a cluster that the probe starts, and an adapter with that feature", step.Line, Snapshot)
		}
		if step.Verb == Clean && profile.SegmentAge == 0 {
			return fmt.Errorf("line %d: %s needs a compacted topic, as with the setting cleanup=compact of kafka", step.Line, Clean)
		}
		if !step.IsRequest() {
			continue
		}
		if profile.Contract().HasOpaquePositions() && o.Ask.At != nil && (step.At.Message == "" || step.At.Offset != 0) {
			return fmt.Errorf("line %d: the broker's positions are opaque, so at must be the name of a message, without an offset", step.Line)
		}
		if err := profile.Supports(&o); err != nil {
			return fmt.Errorf("line %d: %w", step.Line, err)
		}
	}
	return nil
}

// play is one run of a script.
type play struct {
	Stage
	*Script
	player *traffic.Player
	played []Played
	fault  *Step // the step of the active fault, or nil
	// readDuring is the fault that was active at the latest read step. A script uses that step to wait for the
	// running nodes, so until that fault ends, a consumer's request first waits for the consumers' elections.
	readDuring *Step
	progress

	mu     sync.Mutex
	stored map[op.Payload]stored
}

// Play runs the script against a broker, ends any active fault, and then reads all of the broker's
// state. The result has an element for each step and a last one for those reads. It is valid even
// if Play returns an error.
func (s *Script) Play(ctx context.Context, stage Stage) ([]Played, error) {
	p := s.newPlay(stage, stage.Traffic.Player(s.highestNumber()))
	return p.played, p.run(ctx, 0)
}

func (s *Script) newPlay(stage Stage, player *traffic.Player) *play {
	return &play{Stage: stage, Script: s, player: player, played: make([]Played, len(s.Steps)+1), stored: map[op.Payload]stored{}}
}

// run plays the steps from the first on, and then the final reads.
func (p *play) run(ctx context.Context, first int) (err error) {
	s, stage := p.Script, p.Stage
	if s.Find(fault.HoldCall.Verb) != nil {
		p.player.ExpectHold()
	}
	if s.Transfers() {
		defer stage.Nemesis.EndTransfer()
	}
	// Ends a fault that an error left active.
	defer func() { err = errors.Join(p.hang, err, stage.Nemesis.Heal(ctx)) }()
	for from, to := first, 0; from < len(s.Steps) && err == nil; from = to {
		if to = s.RaceEnd(from); s.approachesFault(from, to) {
			err = stage.Nemesis.Approach(ctx)
		}
		if f := s.Steps[from].Fault(); to-from > 1 || f != nil && !f.Traces {
			p.noteDisturbance(s.Steps[from].Holds() || to-from > 1 && !s.Steps[to-1].IsFault())
		}
		if err != nil {
			break
		} else if s.Steps[from].Holds() {
			err = p.hold(ctx, from, to)
		} else if s.interruptsRecreation(from, to) {
			err = cmp.Or(p.recreateUnderFault(ctx, from), ctx.Err(), stage.Traffic.Err())
			continue
		} else if s.beginsOutage(from) {
			err = p.beginOutage(ctx, from)
		} else if s.Steps[from].IsRequest() || s.Steps[from].IsFault() {
			err = p.race(ctx, from, to)
		} else {
			err = p.note(from, func() error { return p.control(ctx, from) })
		}
		if err == nil && stage.Traffic.Err() == nil {
			err = p.repeatUnserved(ctx, from, to)
		}
		if err == nil && from > 0 && s.Steps[from-1].hitsRequest() {
			err = p.awaitCall(ctx, from-1)
		} else if err == nil && !s.Steps[from].AtCall() {
			err = p.awaitMarkers(ctx, from, to)
		} else if err == nil && s.Steps[from].Target.Recovery {
			err = p.note(from, func() error { return p.awaitCall(ctx, from) })
		}
		if err == nil {
			p.confirmHang(ctx, from, to)
		}
		err = errors.Join(err, ctx.Err(), stage.Traffic.Err())
		if stage.EndsWithTrace && p.fault != nil && p.fault.Fault().Traces && !s.Steps[from].hitsRequest() {
			return err
		}
	}
	readBack := p.player.ReadBack
	if stage.Brief {
		readBack = p.player.ReadBriefly
	} else if s.Compacts() {
		readBack = p.player.ReadKeys
	}
	if err == nil {
		err = p.note(len(s.Steps), func() error { return p.afterHeal(ctx, readBack) })
	}
	if err == nil {
		err = p.note(len(s.Steps), func() error { return p.requireRemoval(ctx) })
	}
	return err
}

// approachesFault reports whether Injector.Approach is due before the concurrent steps [from, to).
func (s *Script) approachesFault(from, to int) bool {
	if s.Steps[from].IsFault() {
		return from == 0 || !s.Steps[from-1].IsRequest()
	}
	return s.Steps[to-1].IsFault() || s.Steps[from].IsRequest() && to < len(s.Steps) && s.Steps[to].IsFault()
}

// highestNumber returns the largest number in the script's message names, such as 7 for m7, or the
// number of messages if that is larger. Extra messages are numbered above it.
func (s *Script) highestNumber() int {
	messages := s.messages()
	highest := len(messages)
	for _, name := range messages {
		if n, err := strconv.ParseInt(strings.TrimPrefix(string(name), "m"), 10, 32); err == nil {
			highest = max(highest, int(n))
		}
	}
	return highest
}

// note calls f, and attributes the history lines that f records to the given step.
func (p *play) note(step int, f func() error) error {
	from := p.player.Lines()
	err := f()
	for line := from + 1; line <= p.player.Lines(); line++ {
		p.played[step].Lines = append(p.played[step].Lines, line)
	}
	return err
}

func (p *play) control(ctx context.Context, step int) error {
	s := &p.Steps[step]
	switch s.Verb {
	case Wait:
		p.Nemesis.Idle(ctx, s.Delay)
		return nil
	case Bystander, NoWriteBack, CheckSpace:
		return nil
	case Case:
		err := p.player.RunCase(ctx, s.Name)
		if err != nil && !errors.Is(err, adapter.ErrSetup) && ctx.Err() == nil { // the case may have made the node hang
			return errors.Join(err, p.Await(ctx, p.player.Recover))
		}
		return err
	case Clean:
		return p.clean(ctx, step)
	case Snapshot:
		return p.snapshot(ctx)
	case KillCatchUp:
		return p.Nemesis.KillCatchUp(ctx)
	case WriteBack:
		return p.writeBack(ctx)
	case Read:
		if p.afterIOError() {
			p.played[step].noteHang(nil, p.player.ReadOnce(ctx))
			return nil
		}
		if p.readDuring = p.fault; p.Nemesis.Active() {
			return p.Await(ctx, p.player.Read)
		}
		return p.require(ctx, p.player.Read)
	case Close:
		p.player.CloseConnection()
		return nil
	case CatchUp:
		return p.afterHeal(ctx, p.player.CatchUp)
	}
	if err := p.heal(ctx); err != nil || s.Verb == Heal {
		return err
	}
	return p.elect(ctx, step)
}

func (p *play) heal(ctx context.Context) error {
	if p.fault = nil; !p.Nemesis.Active() {
		return nil
	}
	p.player.Avoid(nil)
	if err := p.Nemesis.Heal(ctx); err != nil {
		return err
	}
	return p.awaitRecovery(ctx)
}

func (p *play) afterHeal(ctx context.Context, f func(context.Context) error) error {
	if err := p.heal(ctx); err != nil {
		return err
	}
	return p.require(ctx, f)
}

// race runs the concurrent steps [from, to): requests, each on its own connection, and optionally a
// fault as the last step. It connects first, so that only the script's delays separate their starts.
func (p *play) race(ctx context.Context, from, to int) (err error) {
	var victims []int
	if last := &p.Steps[to-1]; last.IsFault() {
		if !last.Replaces(p.fault, p.Nodes) {
			if err := p.note(to-1, func() error { return p.heal(ctx) }); err != nil {
				return err
			}
		}
		if last.Role == fault.All && last.Fault().Stops && to-from == 1 {
			if err := p.player.AwaitFlush(ctx); err != nil {
				return err
			}
		}
		victims = p.Nemesis.Choose(ctx, last.Role)
		if len(victims) == 1 && p.Nodes > 1 {
			p.played[to-1].Leads = p.player.LedBy(ctx, victims[0])
		}
		if last.Fault().KeepsDown() && len(victims) < p.Nodes {
			defer p.player.Avoid(victims)
		}
	}
	if err := p.prepare(ctx, &p.Steps[from]); err != nil {
		return err
	}
	clients := p.connect(ctx, from, to)
	races := to-from > 1
	if len(clients) > 1 {
		defer p.player.BeginRace(false)()
	}
	var group sync.WaitGroup
	defer group.Wait()
	begin := time.Now()
	for i := from; i < to; i++ {
		s := &p.Steps[i]
		if s.Races && p.Jitter != nil {
			begin = begin.Add(time.Duration(p.Jitter.Int64N(2*int64(s.Delay) + 1)))
		} else if s.Races {
			begin = begin.Add(s.Delay)
		}
		if at := begin; s.IsFault() {
			fault.SleepUntil(at)
			p.fault, err = s, p.Nemesis.Begin(ctx, victims, fault.Event{Fault: s.Verb, Role: s.Role, Target: s.Target, OfRead: p.tracesRead(i)})
		} else if p.played[i].Skipped == "" {
			send := func() {
				fault.SleepUntil(at)
				if err := p.send(ctx, clients[i-from], i, races); err != nil {
					p.played[i].Skipped = err.Error()
				}
			}
			group.Go(func() { p.Traffic.Guard(send) })
		}
	}
	return err
}

// connect connects one client for each of the concurrent requests in p.Steps[from:to], and returns
// the client IDs in step order. A consumer's poll or ack always uses the client with ID 0, because
// that client holds the unacknowledged messages.
func (p *play) connect(ctx context.Context, from, to int) (clients []int) {
	steps := p.Steps[from:to]
	first := max(slices.IndexFunc(steps, func(s Step) bool { return s.UsesConsumer() }), 0)
	for i := range steps {
		if steps[i].IsFault() {
			break
		}
		client := i
		if i == first {
			client = 0
		} else if i == 0 {
			client = first
		}
		if err := p.player.Connect(ctx, client, p.Nodes); err != nil {
			p.played[from+i].Skipped, p.played[from+i].Excused = "could not connect: "+err.Error(), p.afterIOError()
			if p.afterIOError() {
				p.played[from+i].noteHang(nil, fmt.Errorf("connect: %w", err))
			}
		}
		clients = append(clients, client)
	}
	return clients
}

// send sends the request of a step. It splits an append that exceeds the broker's batch limit. races is set if the
// request overlaps another step.
func (p *play) send(ctx context.Context, client, step int, races bool) error {
	// Requests that race may fail each other, as a poll does that races its consumer's deletion.
	played, mayFail, send := &p.played[step], races || p.Nemesis.Active(), p.player.SendPatiently
	if step > 0 && p.Steps[step-1].Holds() || !races && p.Compacts() { // the request may wait until the others have given up a node
		send = p.player.SendDelayed
	} else if mayFail && (races || !p.Transfers()) { // see beginOutage
		send = p.player.Send
	}
	o, err := p.resolve(ctx, client, &p.Steps[step])
	if err != nil {
		return err
	}
	batches := [][]op.Payload{o.Ask.Payloads}
	if limit := p.player.Profile().MaxAppend; o.F == operation.Append && limit > 0 {
		batches = slices.Collect(slices.Chunk(o.Ask.Payloads, limit))
	}
	for _, batch := range batches {
		sent := o
		sent.Ask.Payloads = batch
		failure, err := send(ctx, client, &sent)
		if err != nil {
			return err
		}
		played.Lines = append(played.Lines, sent.Line)
		if errors.Is(failure, adapter.ErrUnmodelled) {
			failure = nil
		}
		if failure != nil {
			p.noteFailure(ctx, step, &sent, failure, races)
		} else if !mayFail && o.Removes() {
			p.owesRemoval.Store(false)
		}
		if played.Failed != nil {
			return nil
		}
		p.mu.Lock()
		for _, m := range storedBy(&sent) {
			p.stored[m.name] = m
		}
		p.mu.Unlock()
	}
	return nil
}

// purgeDuringFault handles a purge that has failed while a fault is active. That is expected if the fault is aimed at
// one of its calls, and a pause or a partition may still deliver it later. In any other case the script tests nothing
// without that purge, so purgeDuringFault retries it on the running nodes.
func (p *play) purgeDuringFault(ctx context.Context, played *Played, purge operation.Op, failure error) {
	f := p.fault.Fault()
	if f.Needs&fault.FUSE != 0 || f.Delays && !errors.Is(failure, adapter.ErrNoEffect) {
		return
	}
	if p.Nodes > 1 && p.fault.Role != fault.All && purge.F != operation.Append { // a rollup's message cannot be sent twice
		var lines []int
		lines, failure = p.player.Insist(ctx, purge, failure)
		played.Lines = append(played.Lines, lines...)
	}
	played.Unanswered = failure
}

// resolve returns a step's request, with each reference to a message replaced by the position or
// the timestamp that the broker gave that message.
func (p *play) resolve(ctx context.Context, client int, s *Step) (operation.Op, error) {
	p.mu.Lock()
	positioned, timed := p.stored[s.At.Message], p.stored[s.Time.Message]
	p.mu.Unlock()
	o := s.request()
	if r := s.At; r.Message != "" {
		if o.Ask.At = moved(positioned.at, r.Offset); o.Ask.At == nil {
			return o, fmt.Errorf("the broker has not reported the position of %s", r)
		}
	}
	if r := s.Time; r.Message != "" {
		t := timed.time
		if t == nil {
			t = p.player.TimeOf(ctx, client, r.Message, timed.at)
		}
		if t == nil {
			return o, fmt.Errorf("the broker has not reported the timestamp of %s; if a step removes that message, read it before", r.Message)
		}
		o.Ask.Timestamp = new(max(*t+op.Timestamp(r.Offset), 0))
	}
	return o, nil
}
