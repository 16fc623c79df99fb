package driver

import (
	"fmt"
	"path"
	"slices"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// A culprit is the lost change that a failure needs.
type culprit struct {
	powerfs.Lost
	lostAt int // the index of the power loss in the story
	origin
	// avoidable is set if an fsync could have saved the change in time.
	avoidable bool
}

// An origin is the request that has made a change.
type origin struct {
	request string
	// inherited is set if a fault has fallen in a call of that request, and the log has gone on with its change. A thread
	// may have made that call after the reply.
	inherited bool
	// interrupted is set if the power loss has fallen in a call of that request, and inFlight if also before its reply.
	interrupted, inFlight bool
}

// originOf returns the origin of the change with the given number. The story ends before the power loss that drops it.
func originOf(story []exchange, number int) origin {
	o := origin{request: string(adapter.Create)}
	for i, x := range story {
		if 0 < x.firstCall && x.firstCall <= number {
			unfinished := x.reachedFault() && x.request.Fault.Call != afterReply
			last := i == len(story)-1
			o = origin{request: requestName(x.request), inherited: unfinished && !last, interrupted: unfinished && last}
			o.inFlight = o.interrupted && !x.acknowledged
		}
	}
	return o
}

// missingFsyncs describes the fsyncs that would have saved what the power losses of a story have dropped. recovery is set
// if they have dropped only changes of the requests that they have interrupted, which no fsync could have saved.
func missingFsyncs(story []exchange) (texts []string, recovery bool) {
	dropped, inFlight := false, true
	for at, x := range story {
		if len(x.lost()) == 0 {
			continue
		}
		var work powerfs.Interrupted
		for _, lost := range x.lost() {
			switch o := originOf(story[:at], lost.Number); {
			case o.inFlight:
				work = powerfs.Interrupted{First: story[at-1].firstCall, Calls: story[at-1].order.done}
				dropped = true
			case o.inherited && lost.Fate == powerfs.FsyncFailed: // its own request has tried to fsync it
			default:
				inFlight = false
			}
		}
		for _, missing := range x.aftermath.MissingFsyncs(work) {
			text := missing.String()
			if originOf(story[:at], missing.Number).inherited { // a fault has prevented the request's own fsync
				text = "in the recovery or a later request, " + text
			}
			texts = append(texts, text)
		}
	}
	return texts, dropped && inFlight && len(texts) == 0
}

// culprit returns the first change that the last power loss of a failure has dropped. Any later one that remains after
// minimizing depends on it, or would hide its loss.
func (f Failure) culprit() (culprit, bool) {
	for at, x := range slices.Backward(f.story) {
		for _, lost := range x.lost() {
			if lost.Fate == powerfs.FsyncFailed { // no power loss keeps it, so the failure may not need its loss
				continue
			}
			c := culprit{Lost: lost, lostAt: at, origin: originOf(f.story[:at], lost.Number), avoidable: len(f.Fsyncs) > 0}
			if f.plan.long != "" && !c.avoidable && c.Kind == powerfs.Write && c.Fate == powerfs.Dropped { // FUSE has split the long write
				c.Fate = powerfs.Torn
			}
			return c, true
		}
	}
	return culprit{}, false
}

func (c culprit) cause(f finding) cause {
	synced := path.Dir(c.Path) // what an fsync must name to make the change durable
	if c.Kind == powerfs.Write || c.Kind == powerfs.Truncate || c.Kind == powerfs.Allocate {
		synced = c.Path
	}
	// One fsync saves all the changes that a request makes in a file or a directory. A move needs one of each directory.
	fix := c.request + " syncs " + filePattern(synced)
	if c.Kind == powerfs.Rename && path.Dir(c.To) != synced {
		fix += " and " + filePattern(path.Dir(c.To))
	}
	switch damaged := c.Fate != powerfs.Dropped; {
	case damaged && c.inFlight && c.avoidable:
		return cause{text: mishandles(c.Fate, c.Path, f).text, keys: []string{fix}}
	case damaged && (f.rejectsOrInvents() || c.inFlight):
		return mishandles(c.Fate, c.Path, f)
	case c.inherited:
		return reliesOnUnsynced(synced)
	}
	unsynced := newCause("the log depends on the %s of %s before an fsync has made it durable", c.Kind, fileText(c.Path))
	unsynced.repair = repair{c.request, filePattern(synced)}
	return unsynced.alsoKnownAs(fix)
}

// rejectsOrInvents reports whether the log has refused its disk, or has served what it should have discarded.
func (f finding) rejectsOrInvents() bool {
	return f.guarantee == vectors.Opens || f.symptom == messageForbidden || f.guarantee == vectors.AtomicAppend
}

// mishandles returns the cause of a failure that needs a damaged write. A tear can leave zeros too, so the log's
// reaction tells the causes apart.
func mishandles(fate powerfs.Fate, file string, f finding) cause {
	text := "a power loss tears a write of " + fileText(file)
	if fate == powerfs.Zeroed {
		text = "a power loss leaves zeros in the place of a write of " + fileText(file)
	}
	return cause{text: text, keys: []string{text + "; " + f.symptom, fmt.Sprintf("damaged %s; %s; %s", fileText(file), f.symptom, f.errorPattern())}}
}

func reliesOnUnsynced(file string) cause {
	c := newCause("the log relies on changes of %s that an interrupted or failed request has not made durable", fileText(file))
	c.repair = repair{beforeOpen, filePattern(file)}
	return c
}

// fileText names the files that have the same role as one.
func fileText(file string) string {
	if file == "." {
		return "the data directory"
	}
	return filePattern(file)
}
