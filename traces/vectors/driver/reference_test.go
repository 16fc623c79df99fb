package driver_test

import (
	"context"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/docs"
	"purgelab/impl/replica"
	"purgelab/internal/doctest"
	"purgelab/internal/manual"
	"purgelab/internal/suite"
	"purgelab/traces/vectors"
	"purgelab/traces/vectors/adapter"
	"purgelab/traces/vectors/driver"
	"purgelab/traces/vectors/driver/client"
	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/play"
)

// An entry of docs/reference/vectors.md quotes the report on a faulty log, and says how to correct it. This file has
// both logs of each entry.

// referenceEntries returns the entries of that page by their headings.
func referenceEntries(t *testing.T) map[string]manual.Entry {
	m, err := manual.Read(docs.Files)
	require.NoError(t, err)
	entries := map[string]manual.Entry{}
	for _, e := range m {
		if e.InReference() && e.Page == "reference/vectors.md" {
			entries[e.Heading] = e
		}
	}
	return entries
}

func TestReferenceHasEachGuaranteeAndReason(t *testing.T) {
	names := slices.Concat(doctest.Constants(t, "..", "Guarantee"), doctest.Constants(t, "client", "undecided.Name"))
	require.ElementsMatch(t, names, slices.Collect(maps.Keys(referenceEntries(t))))
	require.ElementsMatch(t, names, slices.Collect(maps.Keys(referenceLogs(t))))
}

func TestEachReasonHasAName(t *testing.T) {
	files, err := os.ReadDir("play")
	require.NoError(t, err)
	assignments := 0
	for _, file := range files {
		if source, err := os.ReadFile("play/" + file.Name()); err == nil {
			assignments += strings.Count(string(source), ".Undecided = ")
		}
	}
	require.Equal(t, 1, assignments, "add a reason with Outcome.doubt")
}

// newLog starts a log for one run.
type newLog func(*testing.T) client.Adapter

func files(traits ...trait) newLog {
	return func(*testing.T) client.Adapter { return fileAdapter(traits...) }
}

func script(name, switches string) newLog {
	return func(t *testing.T) client.Adapter {
		p := &client.Process{Command: pythonLog(t, name, switches), Timeout: timeout, MemoryLimit: 64 << 20}
		t.Cleanup(func() { p.Close() })
		return p
	}
}

// replicaWith returns purgelab's replica behind a function that may change each request, or answer it.
func replicaWith(intercept func(q adapter.Request, answer client.Func) adapter.Reply) newLog {
	return func(t *testing.T) client.Adapter {
		answer := without(t, ownReplica(t, replica.Variants{}, ""), adapter.IOErrors)
		return client.Func(func(q adapter.Request) adapter.Reply { return intercept(q, answer) })
	}
}

// logPair is the input of an entry's example.
type logPair struct {
	cases           []play.Case
	options         play.Options
	faulty, correct newLog
}

func referenceLogs(t *testing.T) map[string]logPair {
	deletion := func(number string) []play.Case { return stored(t, "delete-records-"+number) }
	purge := stored(t, "purge-009")
	allBut := func(g vectors.Guarantee) play.Options {
		return waiving(slices.DeleteFunc(slices.Clone(play.Waivable), func(other vectors.Guarantee) bool { return other == g })...)
	}
	noFsyncError, fullDisk := waiving(vectors.FailedFsync), onAFullDisk(vectors.FailedFsync)

	lazy := func(*testing.T) client.Adapter { return lazyAdapter() }
	correctReplica := replicaWith(func(q adapter.Request, answer client.Func) adapter.Reply { return answer(q) })
	hanging := func(t *testing.T) client.Adapter { return hangsInRecovery{ownReplica(t, replica.Variants{}, "")} }
	records := func(switches string) newLog { return script("records.py", switches) }
	segments := func(switches string) newLog { return script("segments.py", switches) }

	return map[string]logPair{
		"opens":     {deletion("030"), play.Options{}, files(createsStateInPlace), files()},
		"messages":  {purge, waiving(play.Waivable...), files(neverSyncs), files()},
		"bookmarks": {stored(t, "purge-057"), play.Options{}, files(bookmarkInPlace), files()},
		"replies":   {deletion("010"), play.Options{}, replicaWith(raiseWatermark), correctReplica},

		"durable-appends": {deletion("002"), play.Options{}, records("acks-failed-fsync"), records("")},
		"durable-removal": {deletion("010"), allBut(vectors.DurableRemoval), lazy, correctReplica},
		"atomic-removal":  {deletion("010"), waiving(vectors.DurableRemoval, vectors.AtomicAppend), lazy, correctReplica},
		"atomic-append":   {deletion("001"), allBut(vectors.AtomicAppend), lazy, correctReplica},
		"same-instant":    {stored(t, "purge-017"), allBut(vectors.SameInstant), lazy, correctReplica},
		"bookmark-stays":  {deletion("010"), play.Options{}, records("raises-bookmark"), files()},
		"exact-deletion":  {deletion("010"), play.Options{}, files(wholeSegments), files()},
		"durable-reads":   {deletion("030"), play.Options{}, files(trustsCache), files()},
		"failed-fsync":    {deletion("030"), play.Options{}, files(appendsState), files()},
		"torn-writes":     {deletion("001"), play.Options{}, records("short-header"), records("")},
		"opens-when-full": {deletion("013"), onAFullDisk(vectors.FailedFsync, vectors.FreesWhenFull), segments("16384 frees writes-at-open"), segments("16384 frees")},
		"frees-when-full": {deletion("013"), fullDisk, segments("16384 frees"), segments("16384 frees has-ballast")},

		"adapter timed out":               {purge, play.Options{}, hanging, correctReplica},
		"adapter out of memory":           {deletion("013"), noFsyncError, segments("30 hoards"), segments("30")},
		"unsupported file system call":    {deletion("010"), noFsyncError, segments("30 needs-fifo"), segments("30")},
		"prefill failed":                  {segmentCases(vectors.DeleteRecordsSuite)[:1], play.Options{}, failsOnceInThePrefill, files()},
		"run interrupted":                 {purge, play.Options{}, interruptedInRecovery, correctReplica},
		"too many undecided cases":        {stored(t, "purge-009", "purge-017", "purge-054"), play.Options{}, hanging, correctReplica},
		"no case applies":                 {stored(t, "purge-416"), play.Options{}, correctReplica, files()},
		"data outside the directory":      {deletion("002"), play.Options{}, records("memory-only"), records("")},
		"store to a mapping without room": {deletion("013"), fullDisk, mapping(""), mapping("allocates-mapping")},
		"too few segments":                {segmentCases(vectors.DeleteRecordsSuite), noFsyncError, segments("4 counts"), segments("4 counts frees")},
		"nothing deleted":                 {deletion("070"), waiving(vectors.ExactDeletion), files(neverDeletes), files(wholeSegments)},
		"every snapshot refused":          {stored(t, "purge-054"), play.Options{}, replicaWith(refuseSnapshots), correctReplica},
		"fault not reached":               {purge, play.Options{}, replicaWith(ignoreFaults), correctReplica},
		"recovery needs the journal":      {purge, play.Options{}, livesOffTheJournal, correctReplica},
		"power loss loses nothing":        {purge, play.Options{}, ownFaults(false), ownFaults(true)},
	}
}

func raiseWatermark(q adapter.Request, answer client.Func) adapter.Reply {
	reply := answer(q)
	if reply.Start != nil {
		*reply.Start++
	}
	return reply
}

func refuseSnapshots(q adapter.Request, answer client.Func) adapter.Reply {
	if q.Do == adapter.Install {
		return adapter.Reply{Result: adapter.Refused}
	}
	return answer(q)
}

func ignoreFaults(q adapter.Request, answer client.Func) adapter.Reply {
	q.Fault = nil
	return answer(q)
}

// mapping has no limit on its memory, because its file counts.
func mapping(switches string) newLog {
	return func(t *testing.T) client.Adapter {
		p := script("records.py", "maps "+switches)(t).(*client.Process)
		p.MemoryLimit = 0
		return p
	}
}

// failsOnceInThePrefill fails the first checkpoint that follows enough appends for two segments.
func failsOnceInThePrefill(*testing.T) client.Adapter {
	log, failed, appends := fileAdapter(), false, 0
	return client.Func(func(q adapter.Request) adapter.Reply {
		switch {
		case q.Do == adapter.Apply:
			appends++
		case q.Do == adapter.Checkpoint && appends > 2*segmentMessages && !failed:
			failed = true
			return adapter.Reply{Result: adapter.Stopped}
		case q.Do == adapter.Checkpoint, q.Do == adapter.Open:
			appends = 0
		}
		return log(q)
	})
}

func livesOffTheJournal(*testing.T) client.Adapter {
	log := fileAdapter(keepsNothing, replays)
	return client.Func(func(q adapter.Request) adapter.Reply {
		switch q.Do {
		case adapter.Hello:
			return adapter.Reply{Result: adapter.OK, Suites: client.Suites, Features: []adapter.Feature{adapter.Replays}}
		case adapter.Create, adapter.Recover:
			q.Do = adapter.Open
		}
		return log(q)
	})
}

// ownFaults returns a correct log that declares power losses, and carries them out only if losesPower is set.
func ownFaults(losesPower bool) newLog {
	return func(t *testing.T) client.Adapter {
		log := driver.WithOwnFaults(t, fileAdapter())
		return client.Func(func(q adapter.Request) adapter.Reply {
			if q.Do == adapter.Crash && !losesPower {
				q.Power = new(false)
			}
			return log(q)
		})
	}
}

// interrupter is a log whose first recovery interrupts the run.
type interrupter struct {
	client.Adapter
	interrupt context.CancelFunc
}

func interruptedInRecovery(t *testing.T) client.Adapter {
	return &interrupter{Adapter: ownReplica(t, replica.Variants{}, "")}
}

func (a *interrupter) Ask(ctx context.Context, q adapter.Request) (adapter.Reply, error) {
	if q.Do == adapter.Recover {
		a.interrupt()
	}
	return a.Adapter.Ask(ctx, q)
}

func (p logPair) run(t *testing.T, log newLog) *explain.Report {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	a := log(t)
	if i, ok := a.(*interrupter); ok {
		i.interrupt = interrupt
	}
	declared, err := client.Hello(ctx, a)
	require.NoError(t, err)
	p.options.Smoke = declared.Has(adapter.Directory) // a log in memory can afford every call
	p.options.FailFast, p.options.SegmentLimit = true, testSegmentLimit
	report, err := driver.Run(ctx, []client.Adapter{a}, declared, p.cases, p.options, nil)
	require.NoError(t, err)
	return report
}

func singleSpaced(text string) string { return strings.Join(strings.Fields(text), " ") }

func TestReferenceExamples(t *testing.T) {
	suite.Integration(t)
	needFUSE(t)
	entries := referenceEntries(t)
	for name, pair := range referenceLogs(t) {
		t.Run(name, func(t *testing.T) {
			if pair.options.FullDisk {
				suite.Nightly(t) // fulldisk_test.go has the same logs
			}
			examples := doctest.Examples(t, entries[name].Text)
			require.Len(t, examples, 1)

			faulty := pair.run(t, pair.faulty).String()
			assert.Contains(t, faulty, "purgelab help "+name+"\n")
			for _, line := range slices.Concat(examples[0].Wrong, examples[0].Right) {
				quoted := singleSpaced(line) == "verdict pass" || strings.Contains(singleSpaced(faulty), singleSpaced(line))
				assert.True(t, quoted, "the report lacks %q:\n%s", line, faulty)
			}

			correct := pair.run(t, pair.correct)
			assert.Equal(t, play.VerdictPass, correct.Verdict, correct.String())
		})
	}
}
