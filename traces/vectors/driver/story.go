package driver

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
)

// An exchange is a request of a run, and its reply.
type exchange struct {
	request adapter.Request
	reply   adapter.Reply
	missed  []adapter.Op // set instead, for ops that are committed without the replica
	// keepsCapacity is set for a Limit that only asks for the bytes in use.
	keepsCapacity bool

	// Only the driver's disk tells these. See observation.
	aftermath    powerfs.Aftermath
	firstCall    int
	noRoom       string
	hit          *powerfs.Call
	order        callOrder
	acknowledged bool
	sent         int // the length of the transcript after the request
}

func (x exchange) reachedFault() bool { return x.reply.Reached }

func (x exchange) hasIOError() bool {
	return x.reply.Reached && x.request.Fault.Kind == adapter.ErrorAtCall
}

// lost returns the changes that a crash has dropped.
func (x exchange) lost() []powerfs.Lost {
	if x.aftermath.Loss == nil {
		return nil
	}
	return x.aftermath.Loss.Lost
}

// callPattern names the call of the request's fault, and those on other files with the same role.
func (x exchange) callPattern() string {
	name := callName(x.request.Fault, x.reply)
	if x.reply.Call == "" {
		return name
	}
	return filePattern(name)
}

// requestName names the kind of a request, or that of its op.
func requestName(q adapter.Request) string {
	if q.Op != nil {
		return string(q.Op.Kind)
	}
	return string(q.Do)
}

// storyText lists the requests that can have changed the replica under test.
func storyText(story []exchange) string {
	var parts []string
	incarnation, purged := 1, false
	for i, x := range story {
		do := x.request.Do
		looks := do == adapter.GetView || do == adapter.Read
		if x.keepsCapacity {
			continue
		}
		if x.request.Replica == peer && do != adapter.Install && do != adapter.Recover || looks && i < len(story)-1 {
			continue
		}
		purged = purged || x.purges()
		parts = append(parts, x.text(incarnation, purged))
		if op := x.request.Op; op != nil {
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

func (x exchange) purges() bool {
	return x.request.Op != nil && x.request.Op.Kind == vectors.Purge ||
		slices.ContainsFunc(x.missed, func(o adapter.Op) bool { return o.Kind == vectors.Purge })
}

func (x exchange) text(current int, purged bool) string {
	if x.missed != nil {
		names := make([]string, len(x.missed))
		for i, o := range x.missed {
			names[i] = opText(o, current, purged)
		}
		return "(committed elsewhere: " + strings.Join(names, ", ") + ")"
	}
	q := x.request
	what := string(q.Do)
	switch {
	case q.Do == adapter.Apply:
		what = opText(*q.Op, current, purged)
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
	if q.Replica == peer {
		what = "peer: " + what
	}
	switch result := x.reply.Result; {
	case x.reply.Reached && q.Fault.Call == afterReply:
		return what + " [acknowledged]"
	case x.acknowledged && q.Fault.Kind == adapter.CrashAtCall:
		return fmt.Sprintf("%s [acknowledged, and then stops at %s]", what, callName(q.Fault, x.reply))
	case x.reply.Reached && q.Fault.Kind == adapter.CrashAtCall:
		return fmt.Sprintf("%s [stops at %s]", what, callName(q.Fault, x.reply))
	case x.reply.Reached:
		return fmt.Sprintf("%s [%s fails, result %s]", what, callName(q.Fault, x.reply), cmp.Or(result, "none"))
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

func resultText(reply adapter.Reply) string {
	result := excerpt.Message(cmp.Or(string(reply.Result), "no result"))
	if reply.Why == "" {
		return result
	}
	return result + ": " + excerpt.Message(reply.Why)
}

func messagesText(messages []string) string {
	return "[" + excerpt.Message(strings.Join(mapped(messages, func(m string) string { return cmp.Or(m, `""`) }), " ")) + "]"
}

// stepName names the kind of a step, or that of its op.
func stepName(s vectors.Step) string {
	if s.Action == vectors.Apply {
		return string(s.Ops[0].Kind)
	}
	return string(s.Action)
}
