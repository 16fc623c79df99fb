package explain

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"purgelab/impl/vfs/powerfs"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver/inject"
	"purgelab/traces/vectors/driver/play"
	"purgelab/traces/vectors/driver/powerloss"
)

// A culprit is the lost change that a failure needs.
type culprit struct {
	powerfs.Lost
	lostAt int // the index of the power loss in the story
	powerloss.Origin
	// avoidable is set if an fsync could have saved the change in time.
	avoidable bool
}

// culpritOf returns the first change that the last power loss of a failure has dropped. Any later one that remains after
// minimizing depends on it, or would hide its loss.
func culpritOf(f play.Failure) (culprit, bool) {
	for at, x := range slices.Backward(f.Story) {
		for _, lost := range x.Lost() {
			if lost.Fate == powerfs.FsyncFailed { // no power loss keeps it, so the failure may not need its loss
				continue
			}
			if !slices.ContainsFunc(f.Lost, func(l powerfs.Lost) bool { return l.Number == lost.Number }) { // no recovery reads its file
				continue
			}
			c := culprit{Lost: lost, lostAt: at, Origin: powerloss.OriginOf(play.DiskRequests(f.Story[:at]), lost.Number), avoidable: len(f.Fsyncs) > 0}
			c.Request = cmp.Or(c.Request, string(adapter.Create))
			if f.Plan.Long != "" && !c.avoidable && c.Kind == powerfs.Write && c.Fate == powerfs.Dropped { // FUSE has split the long write
				c.Fate = powerfs.Torn
			}
			return c, true
		}
	}
	return culprit{}, false
}

func (c culprit) cause(f play.Finding) cause {
	synced := path.Dir(c.Path) // what an fsync must name to make the change durable
	if c.Kind == powerfs.Write || c.Kind == powerfs.Truncate || c.Kind == powerfs.Allocate {
		synced = c.Path
	}
	// One fsync saves all the changes that a request makes in a file or a directory. A move needs one of each directory.
	fix := c.Request + " syncs " + inject.FilePattern(synced)
	if c.Kind == powerfs.Rename && path.Dir(c.To) != synced {
		fix += " and " + inject.FilePattern(path.Dir(c.To))
	}
	switch damaged := c.Fate != powerfs.Dropped; {
	case damaged && c.InFlight && c.avoidable:
		return cause{text: mishandles(c.Fate, c.Path, f).text, keys: []string{fix}}
	case damaged && (f.RejectsOrInvents() || c.InFlight):
		return mishandles(c.Fate, c.Path, f)
	case c.Inherited:
		return reliesOnUnsynced(synced)
	}
	unsynced := newCause("the log depends on the %s of %s before an fsync has made it durable", c.Kind, fileText(c.Path))
	unsynced.repair = inject.Repair{Request: c.Request, Files: inject.FilePattern(synced)}
	return unsynced.alsoKnownAs(fix)
}

// mishandles returns the cause of a failure that needs a damaged write. A tear can leave zeros too, so the log's
// reaction tells the causes apart.
func mishandles(fate powerfs.Fate, file string, f play.Finding) cause {
	text := "a power loss tears a write of " + fileText(file)
	if fate == powerfs.Zeroed {
		text = "a power loss leaves zeros in the place of a write of " + fileText(file)
	}
	return cause{text: text, keys: []string{text + "; " + f.Symptom, fmt.Sprintf("damaged %s; %s; %s", fileText(file), f.Symptom, f.ErrorPattern())}}
}

func reliesOnUnsynced(file string) cause {
	c := newCause("the log relies on changes of %s that an interrupted or failed request has not made durable", fileText(file))
	c.repair = inject.Repair{Request: inject.BeforeOpen, Files: inject.FilePattern(file)}
	return c
}

// fileText names the files that have the same role as one.
func fileText(file string) string {
	if file == "." {
		return "the data directory"
	}
	return inject.FilePattern(file)
}
