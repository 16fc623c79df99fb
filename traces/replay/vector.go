package replay

import (
	"errors"
	"fmt"
	"math/rand/v2"

	"purgelab/impl/defect"
	"purgelab/impl/host"
	"purgelab/impl/observe"
	"purgelab/impl/replica"
	"purgelab/impl/vfs"
	"purgelab/impl/vfs/crashfs"
	"purgelab/model/op"
	"purgelab/traces/vectors"
)

// Vector runs a test vector of version 1 on a replica, once with process crashes and once with power losses, and
// returns the first difference. The design is ordered for the purge suite, and advance for DeleteRecords.
func Vector(c *vectors.Case, variants replica.Variants, defects defect.Set) (*Difference, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	if c.Version > 1 {
		return nil, errors.New("a case of version 2 needs 'purgelab vectors run --replica'")
	}
	design := vectorDesign(c.Suite)
	random := rand.New(rand.NewPCG(uint64(len(c.Steps)), uint64(len(c.Description))))
	for _, failure := range []host.Failure{host.ProcessCrash(), host.RandomPowerLoss(random)} {
		d, err := newDriver(design, defects)
		if err != nil {
			return nil, err
		}
		d.variants = variants
		run := vectorRun{d, failure, random}
		for i, step := range c.Steps {
			if err := run.check(step); err != nil {
				diff, ok := errors.AsType[*Difference](err)
				if !ok {
					diff = &Difference{Field: "action", Want: string(step.Action), Got: err.Error()}
				}
				diff.Behaviour, diff.Act, diff.Action = 1, i, string(step.Action)
				return diff, nil
			}
		}
	}
	return nil, nil
}

func vectorDesign(suite string) replica.Design {
	if suite == vectors.DeleteRecordsSuite {
		return replica.Advance
	}
	return replica.Ordered
}

// A vectorRun takes a follower through the steps of a test vector.
type vectorRun struct {
	*driver
	failure host.Failure
	random  *rand.Rand // chooses the disk call at which a crash interrupts a step
}

// vectorKey names the only consumer.
const vectorKey = "k1"

// check takes a step, and compares what clients see afterwards.
func (r vectorRun) check(s vectors.Step) error {
	for _, o := range s.Ops {
		r.propose(vectorRequest(o))
	}
	if err := r.perform(s.Action); err != nil || s.Action.Crashes() {
		return err
	}
	got, err := r.clientView()
	if err != nil {
		return err
	}
	want := s.Allowed[0]
	for _, v := range s.Allowed {
		if v.Applied == got.Applied {
			want = v
		}
	}
	return differ("", want, got).orNil()
}

func (r vectorRun) perform(a vectors.Action) error {
	switch a {
	case vectors.Init, vectors.Recover:
		return r.restart()
	case vectors.Apply, vectors.Replay:
		return r.catchUp()
	case vectors.Checkpoint:
		return r.checkpoint()
	case vectors.Install:
		return r.install()
	case vectors.CrashDuringApply:
		return r.crashDuring(r.catchUp)
	case vectors.CrashDuringInstall:
		return r.crashDuring(r.install)
	}
	r.crash(r.failure)
	return nil
}

// applied returns the replica's last applied op in the vector's numbering.
func (r vectorRun) applied() int { return int(r.Replica.View().Facts.Applied) - 1 }

// restart boots the replica, and replays as few ops as it needs to serve. Under advance, a deletion is
// durable through the journal, so the replica replays all that its journal holds.
func (r vectorRun) restart() error {
	if err := r.boot(); err != nil {
		return err
	}
	n := max(r.applied(), 0)
	if r.design == replica.Advance {
		n = r.shared()
	}
	for ; n <= len(r.log); n++ {
		if err := r.applyUpTo(n); err != nil || r.Replica.View().Serving {
			return err
		}
	}
	return &notTaken{observe.Serve}
}

func (r vectorRun) catchUp() error { return r.applyUpTo(len(r.log)) }

// applyUpTo commits op n, and lets the replica do all its work, including the removal of files.
func (r vectorRun) applyUpTo(n int) error {
	if err := r.commit(n); err != nil {
		return err
	}
	return r.finishWork()
}

func (r vectorRun) checkpoint() error {
	if saved, err := r.saved(); err != nil || saved >= r.applied() {
		return err
	}
	if err := r.until(replica.Save, observe.Checkpoint); err != nil {
		return err
	}
	return r.finishWork()
}

func (r vectorRun) install() error {
	if err := r.offer(snapshotPoint{Op: len(r.log)}, observe.StageManifest); err != nil {
		return err
	}
	return r.download()
}

// download completes the transfer of a snapshot that the replica has accepted.
func (r vectorRun) download() error {
	for r.incoming.asked != nil && r.incoming.asked.Offer != 0 {
		if err := r.deliverChunk(); err != nil {
			return err
		}
	}
	if err := r.until(replica.Install, observe.CommitInstall); err != nil {
		return err
	}
	return r.finishWork()
}

// crashDuring runs a step, and then crashes with the disk as it was before a random call of that step.
func (r vectorRun) crashDuring(step func() error) error {
	calls := 0
	r.Disk.Arm(func(vfs.Label, string) crashfs.Action {
		calls++
		if r.random.IntN(calls) == 0 {
			r.image = r.Disk.Clone()
		}
		return crashfs.Continue
	})
	err := step()
	r.crashImage().Arm(nil)
	r.crash(r.failure)
	r.image = nil
	return err
}

// clientView reads the replica's state with client requests.
func (r vectorRun) clientView() (vectors.View, error) {
	var first, latest, bookmark op.Reply
	for _, read := range []struct {
		request op.Request
		reply   *op.Reply
	}{
		{op.Request{Kind: op.Poll, Strategy: op.First, Max: 1 << 20}, &first},
		{op.Request{Kind: op.ListOffsets, Which: op.LatestOffset}, &latest},
		{op.Request{Kind: op.GetBookmark, Key: keyOf(vectorKey)}, &bookmark},
	} {
		reply, err := r.read(&read.request)
		if err != nil {
			return vectors.View{}, err
		}
		if reply.Code != op.OK {
			return vectors.View{}, fmt.Errorf("%v answered %v", read.request.Kind, reply.Code)
		}
		*read.reply = reply
	}
	v := vectors.View{
		Applied: vectors.Int(r.applied()), Generation: vectors.Int(latest.Position.Generation),
		Start: vectors.Int(first.Position.Offset), End: vectors.Int(latest.Position.Offset), Bookmark: -1,
		Messages: []string{},
	}
	if bookmark.Found {
		v.Bookmark = vectors.Int(bookmark.Position.Offset)
	}
	for _, record := range first.Records {
		v.Messages = append(v.Messages, string(record.Payload))
	}
	return v, nil
}

func vectorRequest(o vectors.Op) op.Request {
	at := op.Position{Incarnation: 1, Generation: op.Generation(o.Generation), Offset: op.Offset(o.Offset)}
	switch o.Kind {
	case vectors.StoreBookmark:
		return op.Request{Kind: op.StoreBookmark, Key: keyOf(vectorKey), At: at}
	case vectors.DeleteBookmark:
		return op.Request{Kind: op.DeleteBookmark, Key: keyOf(vectorKey)}
	case vectors.Purge:
		return op.Request{Kind: op.Purge, Intent: at.Generation}
	case vectors.DeleteRecords:
		return op.Request{Kind: op.DeleteRecords, At: at}
	}
	request := op.Request{Kind: op.Append}
	for _, m := range o.Messages {
		request.Payloads = append(request.Payloads, op.Payload(m))
	}
	return request
}
