package play

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"purgelab/impl/vfs/powerfs"
	"purgelab/internal/excerpt"
	"purgelab/internal/text"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/fill"
	"purgelab/traces/vectors/driver/inject"
	"purgelab/traces/vectors/driver/powerloss"
)

// An Exchange is a request of a run, and its reply.
type Exchange struct {
	Request adapter.Request
	Reply   adapter.Reply
	missed  []adapter.Op // set instead, for ops that are committed without the replica
	// keepsCapacity is set for a Limit that only asks for the bytes in use.
	keepsCapacity bool

	// Only the driver's disk tells these. See observation.
	Aftermath    powerfs.Aftermath
	firstCall    int
	NoRoom       string
	written      int
	segments     *fill.Segments // with which a Create fills the log, or nil
	Hit          *powerfs.Call
	Order        inject.CallOrder
	Acknowledged bool
	sent         int // the length of the transcript after the request
}

// ReachedFault reports whether the request has made the call of its fault.
func (x Exchange) ReachedFault() bool { return x.Reply.Reached }

// HasIOError reports whether a call of the request has failed.
func (x Exchange) HasIOError() bool {
	return x.Reply.Reached && x.Request.Fault.Kind == adapter.ErrorAtCall
}

// Lost returns the changes that a crash has dropped.
func (x Exchange) Lost() []powerfs.Lost {
	if x.Aftermath.Loss == nil {
		return nil
	}
	return x.Aftermath.Loss.Lost
}

// DiskRequests returns a story as the disk has seen it.
func DiskRequests(story []Exchange) []powerloss.Request {
	run := make([]powerloss.Request, len(story))
	for i, x := range story {
		run[i] = powerloss.Request{
			Name: client.RequestName(x.Request), FirstCall: x.firstCall, Done: x.Order.Done, Aftermath: x.Aftermath,
			Faulted: x.ReachedFault() && x.Request.Fault.Call != inject.AfterReply, Acknowledged: x.Acknowledged,
		}
	}
	return run
}

// CallPattern names the call of the request's fault, and those on other files with the same role.
func (x Exchange) CallPattern() string {
	name := callName(x.Request.Fault, x.Reply)
	if x.Reply.Call == "" {
		return name
	}
	return inject.FilePattern(name)
}

// storyText lists the requests that can have changed the replica under test.
func storyText(story []Exchange) string {
	var parts []string
	incarnation, purged := 1, false
	for i, x := range story {
		do := x.Request.Do
		looks := do == adapter.GetView || do == adapter.Read
		if x.keepsCapacity {
			continue
		}
		if x.Request.Replica == client.Peer && do != adapter.Install && do != adapter.Recover || looks && i < len(story)-1 {
			continue
		}
		purged = purged || x.purges()
		parts = append(parts, x.text(incarnation, purged))
		if op := x.Request.Op; op != nil {
			incarnation = max(incarnation, op.Incarnation)
		}
	}
	return strings.Join(withCounts(parts), "; ")
}

// withCounts replaces each long series of equal parts with one.
func withCounts(parts []string) (counted []string) {
	const longSeries = 8
	for len(parts) > 0 {
		n := 1
		for n < len(parts) && parts[n] == parts[0] {
			n++
		}
		if n < longSeries {
			counted = append(counted, parts[:n]...)
		} else {
			counted = append(counted, fmt.Sprintf("%s, %d times", parts[0], n))
		}
		parts = parts[n:]
	}
	return counted
}

func (x Exchange) purges() bool {
	return x.Request.Op != nil && x.Request.Op.Kind == vectors.Purge ||
		slices.ContainsFunc(x.missed, func(o adapter.Op) bool { return o.Kind == vectors.Purge })
}

func (x Exchange) text(current int, purged bool) string {
	if x.missed != nil {
		names := make([]string, len(x.missed))
		for i, o := range x.missed {
			names[i] = opText(o, current, purged)
		}
		return "(committed elsewhere: " + strings.Join(names, ", ") + ")"
	}
	q := x.Request
	what := string(q.Do)
	switch {
	case q.Do == adapter.Apply:
		what = opText(*q.Op, current, purged)
	case q.Do == adapter.Create && x.segments != nil && x.segments.Failed():
		what = "fill the log"
	case q.Do == adapter.Create && x.segments != nil:
		what = "fill the log; checkpoint; restart"
	case q.Do == adapter.Crash && *q.Power:
		what = "power loss"
	case q.Do == adapter.Recover && *q.Lost:
		what = "recover without a journal"
	case q.Do == adapter.Limit && *q.Bytes > 0:
		what = "the disk fills"
	case q.Do == adapter.Limit:
		what = "the disk has room again"
	case q.Do == adapter.Read:
		what = fmt.Sprint("read from ", *q.From)
	}
	if q.Replica == client.Peer {
		what = "peer: " + what
	}
	switch result := x.Reply.Result; {
	case x.Reply.Reached && q.Fault.Call == inject.AfterReply:
		return what + " [acknowledged]"
	case x.Acknowledged && q.Fault.Kind == adapter.CrashAtCall:
		return fmt.Sprintf("%s [acknowledged, and then stops at %s]", what, callName(q.Fault, x.Reply))
	case x.Reply.Reached && q.Fault.Kind == adapter.CrashAtCall:
		return fmt.Sprintf("%s [stops at %s]", what, callName(q.Fault, x.Reply))
	case x.Reply.Reached:
		return fmt.Sprintf("%s [%s fails, result %s]", what, callName(q.Fault, x.Reply), cmp.Or(result, "none"))
	case strings.Contains(x.NoRoom, powerfs.Write+" ") && x.written > 0:
		return fmt.Sprintf("%s [only %s written, result %s]", what, text.Plural(x.written, "byte"), cmp.Or(result, "none"))
	case result != adapter.OK && knownResult(result):
		return fmt.Sprintf("%s [%s]", what, result)
	}
	return what
}

// opText describes an op. current is the highest incarnation before it, and purged is set once generations matter.
func opText(o adapter.Op, current int, purged bool) string {
	what := string(o.Kind)
	switch o.Kind {
	case vectors.Append:
		what = "append " + text.Plural(len(o.Messages), "message")
	case vectors.StoreBookmark:
		what = fmt.Sprint("store offset ", o.Offset)
		if purged {
			what += fmt.Sprint(" of generation ", o.Generation)
		}
	case vectors.DeleteBookmark:
		what = "delete the bookmark"
	case vectors.Purge:
		what = fmt.Sprint("purge to generation ", o.Generation)
	case vectors.DeleteRecords:
		what = fmt.Sprint("delete records below ", o.Offset)
	case vectors.Recreate:
		return fmt.Sprint("re-create as incarnation ", o.Incarnation)
	}
	if o.Incarnation < current || o.Incarnation > 1 && o.Kind != vectors.Append {
		what += fmt.Sprint(" in incarnation ", o.Incarnation)
	}
	return what
}

// callName returns the adapter's name for the call of a fault, or else its number.
func callName(f *adapter.Fault, reply adapter.Reply) string {
	if name := strings.Join(strings.Fields(reply.Call), " "); name != "" {
		return excerpt.Message(name)
	}
	return fmt.Sprint("call ", f.Call)
}

// stepName names the kind of a step, or that of its op.
func stepName(s vectors.Step) string {
	if s.Action == vectors.Apply {
		return string(s.Ops[0].Kind)
	}
	return string(s.Action)
}
