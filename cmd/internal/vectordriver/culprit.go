package vectordriver

import (
	"fmt"
	"path"
	"slices"

	"purgelab/linearizability/powerfs"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
)

// A culprit is the lost change that a failure needs.
type culprit struct {
	powerfs.Lost
	lostAt  int    // the index of the power loss in the story
	request string // the one that made the change
	// inherited is set if a fault has fallen in a call of that request, and the log has gone on with its change. A thread
	// may have made that call after the reply.
	inherited bool
	// inFlight is set if the power loss has interrupted that request before its reply.
	inFlight bool
}

// culprit returns the first change that the last power loss of a failure has dropped. Any later one that remains after
// minimizing depends on it, or would hide its loss.
func (f Failure) culprit() (culprit, bool) {
	for at, x := range slices.Backward(f.story) {
		for _, lost := range x.lost() {
			if lost.Fate == powerfs.FsyncFailed { // no power loss keeps it, so the failure may not need its loss
				continue
			}
			c := culprit{Lost: lost, lostAt: at, request: string(adapter.Create)}
			for i, earlier := range f.story[:at] {
				if 0 < earlier.firstCall && earlier.firstCall <= lost.Number {
					c.request = requestName(earlier.request)
					unfinished := earlier.reachedFault() && earlier.request.Fault.Call != afterReply
					c.inherited = unfinished && i < at-1
					c.inFlight = unfinished && !earlier.acknowledged && i == at-1
				}
			}
			if f.plan.long != "" && c.Kind == powerfs.Write && c.Fate == powerfs.Dropped { // FUSE has split the long write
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
	unreadable := f.guarantee == vectors.Opens || f.symptom == messageForbidden || f.guarantee == vectors.AtomicAppend
	switch {
	case c.Fate != powerfs.Dropped && (unreadable || c.inFlight):
		return mishandles(c.Fate, c.Path, f)
	case c.inherited:
		return reliesOnUnsynced(synced)
	}
	// One fsync saves all the changes that a request makes in a file or a directory. A move needs one of each directory.
	fix := c.request + " syncs " + filePattern(synced)
	if c.Kind == powerfs.Rename && path.Dir(c.To) != synced {
		fix += " and " + filePattern(path.Dir(c.To))
	}
	return newCause("the log depends on the %s of %s before an fsync has made it durable", c.Kind, fileText(c.Path)).alsoKnownAs(fix)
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
	return newCause("the log relies on changes of %s that an interrupted or failed request has not made durable", fileText(file))
}

// fileText names the files that have the same role as one.
func fileText(file string) string {
	if file == "." {
		return "the data directory"
	}
	return filePattern(file)
}
