package probe

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/internal/suite"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/verdict"
	"purgelab/model/operation"
)

// mockCase is a mock and the verdicts that a probe of it may have.
type mockCase struct {
	profile adapter.Profile
	quirks  string
	want    []verdict.Verdict
}

var (
	passes = []verdict.Verdict{verdict.Pass}
	fails  = []verdict.Verdict{verdict.Fail}
	// noPass is for a broker whose history may hold no evidence either way.
	noPass = []verdict.Verdict{verdict.Fail, verdict.Undecided}
)

// probeMocks runs all cases at once, because they mostly wait.
func probeMocks(t *testing.T, cases []mockCase) {
	var group sync.WaitGroup
	defer group.Wait()
	for _, c := range cases {
		name := strings.Join(slices.Concat([]string{c.profile.Semantics}, c.profile.Allow, strings.Fields(c.quirks)), ",")
		group.Go(func() {
			t.Run(name, func(t *testing.T) {
				r := probeMock(t, c.profile, c.quirks, func(o *Options) {
					if slices.Equal(c.want, passes) { // the other mocks may starve a correct one for longer than the default
						o.SettleTimeout = 10 * time.Second
					}
				})
				// On a busy machine the probe may have ended before the requests that show the quirk.
				for times := time.Duration(2); times <= 8 && r.Verdict == verdict.Pass && !slices.Contains(c.want, r.Verdict); times *= 2 {
					r = probeMock(t, c.profile, c.quirks, func(o *Options) { o.Duration *= times })
				}
				t.Log(r.Verdict, r.Reason)
				keep(t, readFile(t, r.Out, HistoryFile), name)
				require.Contains(t, c.want, r.Verdict, r.Reason)
				if r.Verdict == verdict.Pass {
					require.Empty(t, r.Warnings)
				}
			})
		})
	}
}

// Profiles of mock brokers, each with the allowances (waived guarantees) that the probe grants the
// corresponding real broker under faults.
var (
	likeKafka  = logProfile("kafka", "short-polls", "undone-cuts")
	likeIggy   = logProfile("iggy")
	likeNATS   = subjectProfile("lagging-consumers", "redelivery")
	likePulsar = pulsarProfile("short-polls", "retention")
)

func TestCorrectMocksPass(t *testing.T) {
	var cases []mockCase
	for _, p := range []adapter.Profile{
		likeKafka, likeIggy, likeNATS, likePulsar, streamProfile("lagging-consumers"), subjectProfile(),
		logProfile("restart"), logProfile("continue"), queueProfile(),
	} {
		cases = append(cases, mockCase{p, "", passes})
	}
	probeMocks(t, append(cases, mockCase{likeIggy, "purges-late", passes}))
}

func TestBrokenKafkaMocksDoNotPass(t *testing.T) {
	silent := adapter.Profile{Semantics: "continue", Features: []operation.Feature{operation.FeaturePurge, operation.FeaturePollFirst}}
	withBookmarks := likeKafka
	withBookmarks.Features = append(slices.Clone(likeKafka.Features), operation.FeatureBookmarks)
	probeMocks(t, []mockCase{
		{silent, "stores-nothing", noPass},
		{likeKafka, "never-delivers", fails},
		{likeKafka, "never-purges", fails},
		{likeKafka, "refuses-polls", fails},
		{likeKafka, "refuses-appends", noPass},
		{likeKafka, "reads-deleted-messages", fails},
		{likeKafka, "reads-backwards", fails},
		{likeKafka, "deletes-one-more", fails},
		{likeKafka, "deletes-everything", fails},
		{likeKafka, "keeps-nothing", fails},
		{withBookmarks, "forgets-bookmarks", fails},
	})
}

func TestBrokenMocksOfOtherBrokersDoNotPass(t *testing.T) {
	suite.Integration(t)
	probeMocks(t, []mockCase{
		{likeIggy, "never-purges", fails},
		{likeIggy, "purges-at-the-next-append", fails},
		{logProfile("restart"), "purges-at-the-next-append", fails},
		{likeIggy, "empties-itself", fails},
		{likeIggy, "keeps-bookmarks", fails},
		{likeIggy, "keeps-offsets", fails},
		{streamProfile("lagging-consumers"), "never-delivers", fails},
		{streamProfile("lagging-consumers"), "consumers-ignore-purges", fails},
		{subjectProfile(), "starts-at-purged-messages", fails},
		{likeNATS, "starves-one-consumer", fails},
		{likeNATS, "ignores-the-subject", fails},
		{likeNATS, "ignores-keep", fails},
		{likeNATS, "purges-skip-survivors", fails},
		{likeNATS, "keeps-nothing", fails},
		{likePulsar, "never-purges", fails},
		{likePulsar, "never-delivers", fails},
		{likePulsar, "keeps-nothing", noPass},
		{pulsarProfile("short-polls"), "skips-all-subscriptions", fails},
		{queueProfile(), "never-purges", fails},
		{queueProfile(), "keeps-nothing", fails},
		{queueProfile(), "reads-backwards", fails},
		{queueProfile(), "keeps-returned-messages", fails},
		{queueProfile(), "purges-unsettled-messages", fails},
	})
}

// allowanceCases has, for each allowance (a guarantee that a contract waives), a mock broker that
// passes only with it, and mocks that go beyond what it permits.
var allowanceCases = map[string]struct {
	profile func(allow ...string) adapter.Profile
	use     string
	abuses  []string
	vacuous []string // abuses that the allowance excuses, at the price of all evidence
}{
	"short-polls":       {logOf("kafka"), "delivers-late", []string{"never-delivers", "withholds-the-newest"}, nil},
	"stale-reads":       {logOf("continue"), "reads-a-late-replica", []string{"reads-deleted-messages"}, nil},
	"retention":         {logOf("continue"), "keeps-four", []string{"never-purges"}, []string{"keeps-nothing"}},
	"holes":             {logOf("kafka"), "leaves-holes", []string{"leaves-holes loses-appends"}, nil},
	"accepted-purges":   {logOf("restart"), "purges-late", []string{"never-purges", "empties-itself"}, nil},
	"undone-cuts":       {logOf("kafka"), "loses-unconfirmed-deletions", []string{"undoes-deletions"}, nil},
	"low-watermarks":    {logOf("continue"), "reports-its-cutoff", []string{"never-purges", "deletes-one-more"}, nil},
	"empty-beyond-end":  {logOf("kafka"), "waits-beyond-the-end", []string{"never-delivers", "waits-below-the-start"}, nil},
	"redelivery":        {subjectProfile, "loses-acks", []string{"loses-acks redelivers-purged-messages"}, nil},
	"lagging-consumers": {subjectProfile, "delivers-late", []string{"ignores-naks", "withholds-the-newest", "redelivers-purged-messages"}, nil},
	"prefetch":          {queueProfile, "prefetches", []string{"reads-backwards"}, []string{"never-purges", "never-delivers"}},
	"any-return-order":  {queueProfile, "returns-to-the-back", []string{"ignores-naks", "keeps-returned-messages"}, nil},
	"delivery-limit":    {queueProfile, "drops-at-the-second-return", []string{"ignores-naks"}, nil},
	"backlog":           {queueProfile, "has-a-backlog", []string{"invents-messages", "never-purges"}, nil},
}

func logOf(semantics string) func(...string) adapter.Profile {
	return func(allow ...string) adapter.Profile { return logProfile(semantics, allow...) }
}

func TestAllowancesCannotBeAbused(t *testing.T) {
	suite.Integration(t)
	require.ElementsMatch(t, contract.OptionNames(), slices.Collect(maps.Keys(allowanceCases)))
	var cases []mockCase
	for name, c := range allowanceCases {
		without := fails
		if name == "lagging-consumers" { // the contract nats includes it
			without = passes
		}
		cases = append(cases, mockCase{c.profile(name), c.use, passes}, mockCase{c.profile(), c.use, without})
		for _, quirks := range c.abuses {
			cases = append(cases, mockCase{c.profile(name), quirks, fails})
		}
		for _, quirks := range c.vacuous {
			cases = append(cases, mockCase{c.profile(name), quirks, noPass})
		}
	}
	probeMocks(t, cases)
}

func TestMaxPurgeDelay(t *testing.T) {
	for delay, want := range map[time.Duration]verdict.Verdict{time.Microsecond: verdict.Fail, 2 * mockLag: verdict.Pass} {
		r := probeMock(t, likeIggy, "purges-late", func(o *Options) { o.MaxPurgeDelay = delay })
		require.Equal(t, want, r.Verdict, r.Reason)
		first, _, _ := strings.Cut(string(readFile(t, r.Out, HistoryFile)), "\n")
		require.Contains(t, first, fmt.Sprintf(`"max_purge_delay":"%d"`, delay.Microseconds()))
	}
}
