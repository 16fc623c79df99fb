package crashpoints

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/internal/suite"
	"purgelab/linearizability/internal/shortscript"
	"purgelab/model/op"
)

var (
	full   = flag.Bool("crash-points", false, "run the searches of make crash-points and print their counts")
	longer = flag.Int("longer", 0, "with -crash-points: make the scripts longer by that many steps")
	seed   = flag.Uint64("seed", 1, "with -crash-points: the order of the setups in the guided searches")
	jobs   = flag.Int("jobs", 0, "cases that run at a time; 0 means one per core")
)

var designs = []Options{
	{Design: replica.Ordered}, {Design: replica.ResetRecord}, {Design: replica.Advance},
	{Design: replica.Ordered, Variants: replica.Variants{InPlace: true}},
}

// searches returns the searches of make crash-points, ordered by how quickly they find bugs.
func searches() (all []Options) {
	for _, d := range designs {
		all = append(all, Options{Design: d.Design, Variants: d.Variants, Steps: 3 + *longer, Setups: 640, Seed: *seed, Images: 3, Again: 2})
	}
	for _, d := range designs {
		all = append(all, Options{Design: d.Design, Variants: d.Variants, Steps: 2 + *longer, Setups: 320, Seed: *seed, Rare: true})
	}
	for _, d := range designs {
		all = append(all, Options{Design: d.Design, Variants: d.Variants, Steps: 2 + *longer, Second: 997, Images: 8, Again: 2})
	}
	return all
}

func TestMatrix(t *testing.T) {
	suite.Integration(t)
	for _, o := range searches() {
		name := "guided"
		if o.Setups == 0 {
			name = "exhaustive"
		} else if o.Rare {
			name = "guided/rare"
		}
		t.Run(name+"/"+cmp.Or(o.Variants.String(), o.Design.String()), func(t *testing.T) {
			if o.Stop, o.Jobs = 1, *jobs; !*full {
				o.Setups, o.Every, o.Images = o.Setups/4, 7, 3
			}
			if !*full && o.Rare { // a setup has few cases
				o.Every = 3
			}
			if !*full && !suite.Exhaustive() {
				o.Steps, o.Setups, o.Every = o.Steps-1, o.Setups/32, 97
			}
			r, err := Run(o)
			require.NoError(t, err)
			if *full {
				r.Print(os.Stdout)
			}
			require.Empty(t, r.Reds)
			require.Greater(t, r.Cases, 2*r.Setups)
		})
	}
}

// find returns the setup whose String method returns the description.
func find(t *testing.T, description string) *setup {
	t.Helper()
	description, rare := strings.CutSuffix(description, " (rare)")
	name, rest, _ := strings.Cut(description, ",")
	d, err := replica.ParseDesign(name)
	require.NoError(t, err)
	all, err := scripts(d, strings.Count(rest, ";")+1-strings.Count(rest, "["))
	require.NoError(t, err)
	all = slices.DeleteFunc(all, func(script []shortscript.Step) bool {
		s := setup{profile: &profile{}, situation: &situation{}, script: script}
		_, text, _ := strings.Cut(s.String(), ": ")
		return slices.ContainsFunc(strings.Split(text, "; "), func(request string) bool { return !strings.Contains(rest, request) })
	})
	for _, s := range setups(d, all, rare, 1, 3) {
		if s.String() == description {
			return s
		}
	}
	require.Fail(t, "no such setup", description)
	return nil
}

// site is one kind of fault at the calls whose label has a prefix.
type site struct {
	kind  Kind
	label string
}

// try injects one kind of fault at each call of a setup whose label has the prefix. Each such case
// continues with a fault at each call of the later sites.
func try(t *testing.T, o Options, description string, k Kind, label string, later ...site) (*Report, error) {
	t.Helper()
	o.Stop, o.Images = 1, 4
	sites := append([]site{{k, label}}, later...)
	s := newSearch(&o)
	err := s.run([]*setup{find(t, description)}, strategy{depth: len(sites), furtherFaults: func(c *testCase) (faults []*Point) {
		for _, p := range c.log {
			if at := sites[len(c.points)]; strings.HasPrefix(string(p.Label), at.label) && c.allows(at.kind, &p.Call) {
				faults = append(faults, p.fault(at.kind))
			}
		}
		return faults
	}})
	return s.report, err
}

// Each case must pass, and must fail once its defect is switched on.
func TestTeeth(t *testing.T) {
	suite.Integration(t)
	const bookmarked = "small files: append m1; store-bookmark consumer-1 at 0; purge"
	for _, x := range []struct {
		defect, setup string
		kind          Kind
		label, want   string
	}{
		{"marker-no-dirsync", "ordered, 1 replicas, " + bookmarked, PowerAfter, "purge", "machine 1 stopped"},
		{"bookmark-generation-ignored", "ordered, 1 replicas, " + bookmarked, PowerAfter, "purge", "BookmarkBound"},
		{"replay-below-boundary", "ordered, 1 replicas, " + bookmarked, PowerAfter, "purge", "may have lost acknowledged writes"},
		{"sync-retried", "ordered, 1 replicas, " + bookmarked, NamesForget, "", "goes on after a failed directory fsync"},
		{"recovered-not-synced", "ordered, 1 replicas, " + bookmarked, ProcessAfter, "journal.append", "after a power loss it would find"},
		{"bookmark-no-dirsync", "reset-record, 1 replicas, " + bookmarked, PowerAfter, "purge", "NoResurrectedBookmark"},
		{"complete-before-cleanup", "reset-record, 1 replicas, " + bookmarked, PowerAfter, "purge", "CompletionLast"},
		{"floor-not-kept", "reset-record, 1 replicas, " + bookmarked, PowerAfter, "purge", "BoundaryScope"},
		{"retry-resets-again", "reset-record, 1 replicas, " + bookmarked, FailBefore, "purge", "RetryIdempotent"},
		{"start-not-stored", "advance, 1 replicas, large files: append m1 m2; delete-records at 1", PowerAfter, "checkpoint", ""},
	} {
		t.Run(x.defect, func(t *testing.T) {
			r, err := try(t, Options{}, x.setup, x.kind, x.label)
			require.NoError(t, err)
			require.Empty(t, r.Reds)
			require.Greater(t, r.Cases, 1)

			d, err := defect.Parse(x.defect)
			require.NoError(t, err)
			if r, err = try(t, Options{Defects: d}, x.setup, x.kind, x.label); err != nil { // the crash that ends every case is enough
				require.ErrorContains(t, err, x.want)
				return
			}
			require.NotEmpty(t, r.Reds)
			require.Contains(t, r.Reds[0].Reason, x.want)
		})
	}
}

// The design variant retry-sync brings purged consumer offsets back. A failed directory fsync loses
// the deletion of their files, but the retried fsync succeeds, so the purge completes. The files
// then reappear after a power loss.
func TestRetriedDirectorySync(t *testing.T) {
	const setup = "reset-record, 1 replicas, small files: append m1; store-bookmark consumer-1 at 0; purge"
	for _, retry := range []bool{false, true} {
		r, err := try(t, Options{Variants: replica.Variants{RetrySync: retry}}, setup, NamesForget, "purge.bookmark.dirsync")
		require.NoError(t, err)
		if !retry {
			require.Empty(t, r.Reds)
			continue
		}
		require.NotEmpty(t, r.Reds)
		require.Contains(t, r.Reds[0].Reason, "NoResurrectedBookmark")
	}
}

// Each of these cases has exposed a bug.
func TestRegressions(t *testing.T) {
	for name, x := range map[string]struct {
		setup string
		kind  Kind
		label string
	}{
		"the fsync before a purge fails": {
			"ordered, 1 replicas, small files: purge; [shutdown]", FailBefore, "journal.sync",
		},
		"a new leader's op follows a purge": {
			"ordered, 1 replicas, large files: append m1; purge", ProcessAfter, "purge.begin",
		},
		"a kept log holds back the removal of the base": {
			"ordered, 3 replicas, large files: append m1; [rebuild in a later incarnation]; delete-records at 1", FailBefore, "gather.close",
		},
		"an op follows a deletion whose checkpoint has failed": {
			"ordered, 1 replicas, large files: append m1; delete-records at -1; delete-records at 0", FailBefore, "checkpoint.record",
		},
		"a deletion ends the offer to a follower that has crashed": {
			"ordered, 3 replicas, large files, frequent checkpoints: append m1 m2; append m3; [a deposed leader returns]; delete-records at 3", LastingCrash, "transfer.chunk",
		},
		"a bookmark is stored again after the failed removal of its file": {
			"reset-record, 1 replicas, large files, frequent checkpoints: append m1; store-bookmark consumer-1 at 0; delete-bookmark consumer-1; store-bookmark consumer-1 at 0",
			FailAfter, "bookmark.reclaim",
		},
		"a compaction's directory fsync fails": {
			"reset-record, 1 replicas, small files: append m1; purge", FailBefore, "journal.compact.dirsync",
		},
		"a sealed replica finds its store fenced": {
			"ordered, 1 replicas, store: append m1 m2; delete-records at 1; [seal] (rare)", StoreFence, "Load",
		},
		"an offered base cannot be decoded": {
			"ordered, 3 replicas, large files, frequent checkpoints: append m1; purge; [invalid offers of a base] (rare)", FailBefore, "replica.base.rename",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, err := try(t, Options{}, x.setup, x.kind, x.label)
			require.NoError(t, err)
			require.Empty(t, r.Reds)
			require.Greater(t, r.Cases, 1)
		})
	}
}

// Each of these cases has exposed a bug that needs two faults.
func TestRegressionsWithTwoFaults(t *testing.T) {
	for name, x := range map[string]struct {
		setup         string
		first, second site
	}{
		"a crash comes before a compaction repeats its failed directory fsync": {
			"reset-record, 1 replicas, large files, frequent checkpoints: delete-records at -1; poll consumer-1 next max 1 auto-commit",
			site{NamesForget, "journal.compact.dirsync"}, site{ProcessBefore, "checkpoint.record.dirsync"},
		},
		"a delayed commit ends with the process of a volatile store": {
			"advance, 1 replicas, volatile store: append m1; delete-records at -1",
			site{PowerBefore, "checkpoint.record.dirsync"}, site{LateEffect, "Commit"},
		},
		"a commit that waits for room in the store is read wrongly": {
			"advance, 1 replicas, store with a backlog: delete-records at -1; append m1 m2",
			site{NoSpace, "Commit"}, site{FlippedRead, ""},
		},
		"the failed removal of such a commit takes effect": {
			"ordered, 1 replicas, store with a backlog: append m1; purge",
			site{NoSpace, "Commit"}, site{FailAfter, "overflow.reclaim"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, err := try(t, Options{}, x.setup, x.first.kind, x.first.label, x.second)
			require.NoError(t, err)
			require.Empty(t, r.Reds)
			require.Positive(t, r.Last[x.second.kind][1])
		})
	}
}

// A new member imports its snapshot into the directory that it opens after a crash.
func TestInterruptedInPlaceImport(t *testing.T) {
	const setup = "ordered, 1 replicas, small files: append m1; purge; [two power losses without fsyncs]"
	r, err := try(t, Options{Variants: replica.Variants{InPlace: true}}, setup, ProcessAfter, "transfer.")
	require.NoError(t, err)
	require.Empty(t, r.Reds)
	require.Greater(t, r.Cases, 1)
}

// The liveness check must fail if one machine of three is faulty and the other two make no progress.
func TestProgressIsRequiredDuringAFault(t *testing.T) {
	c := newCluster(&Options{}, find(t, "ordered, 3 replicas, small files: purge"), nil)
	c.awaitIdle(false)
	c.follower().lasting = &Point{Kind: Isolation}
	require.NotNil(t, c.client.do(op.Request{Kind: op.Purge}), c.err)
	require.True(t, c.faulty())

	c.filter = func(p packet) bool { return p.plane != nil }
	require.Nil(t, c.client.do(op.Request{Kind: op.Purge}))
	require.EqualError(t, c.err, "stuck: the purge request has no reply, although a healthy majority is connected")
}

// A case that never ends must fail, before its history fills the memory.
func TestEndlessCaseFails(t *testing.T) {
	c := newCluster(&Options{}, find(t, "ordered, 1 replicas, small files: purge"), nil)
	c.awaitIdle(false)
	for c.err == nil {
		c.client.do(op.Request{Kind: op.ListOffsets, Which: op.LatestOffset})
	}
	require.ErrorContains(t, c.err, "still has to repeat")
}

// Each situation must reach the recovery code that it is meant to test.
func TestSituations(t *testing.T) {
	for name, want := range map[string]string{
		"shutdown":                  "replica.stop.rename p0/boot.tmp",
		"a follower returns":        "transfer.checkpoint.rename p0/h1",
		"a deposed leader returns":  "transfer.checkpoint.rename p0/h1",
		"a follower has room again": "transfer.checkpoint.rename p0/h1",
		"replaced disk":             "meta.member.mkdir",
		"rebuild":                   "replica.member.remove p0/journal",
		"seal":                      "replica.base.rename p0-i2",
		"power loss without fsyncs": "replica.base.rename p0-i2",
		"the chosen log is lost":    "replica.seal.rename p0-i2",

		"a corrupt member record after a seal":      "replica.base.rename p0-i2",
		"a stale join removes a learner":            "replica.member.remove p0/m",
		"a follower returns in a later incarnation": "transfer.checkpoint.rename p0-i2/h1",
		"rebuild in a later incarnation":            "transfer.checkpoint.rename p0-i2/m",
		"two power losses without fsyncs":           "replica.base.rename p0-i3",
	} {
		c := newCluster(&Options{}, find(t, "ordered, 3 replicas, small files: append m1; purge; append m2; ["+name+"]"), nil)
		c.recording = true
		c.run()
		require.Empty(t, c.failureReason(), name)
		require.True(t, slices.ContainsFunc(c.log, func(p recordedCall) bool { return strings.HasPrefix(fmt.Sprint(p.Label, " ", p.Path), want) }), name)
	}
}

func TestSearchIsDeterministic(t *testing.T) {
	o := Options{Steps: 2, Setups: 2, Every: 97, Images: 2, Jobs: 1}
	one, err := Run(o)
	require.NoError(t, err)
	o.Jobs = 3
	many, err := Run(o)
	require.NoError(t, err)
	require.Equal(t, one, many)
}
