package shortscript

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/foreign/contract"
	"purgelab/model/operation"
)

// brokers lists the features of a typical broker of each contract.
var brokers = map[string]string{
	"nats":     "poll-next acks naks subjects purge purge-subject purge-below purge-keep recreate-topic create-consumer create-at-end delete-consumer seek-consumer",
	"kafka":    "delete-records bookmarks delete-bookmark recreate-topic",
	"restart":  "poll-next auto-commit bookmarks delete-bookmark delete-records purge recreate-topic",
	"iggy":     "poll-next auto-commit bookmarks delete-bookmark purge",
	"redis":    "poll-next purge purge-below purge-keep",
	"pulsar":   "poll-next acks purge purge-key",
	"rabbitmq": "poll-next acks naks purge",
}

func space(t *testing.T, name string, theme Theme) *Space {
	c, err := contract.Find(name)
	require.NoError(t, err)
	b := Broker{Contract: c, Batches: name == "kafka", Channels: name == "rabbitmq"}
	for f := range strings.FieldsSeq(brokers[name]) {
		b.Features = append(b.Features, operation.Feature(f))
	}
	if name == "nats" {
		b.Subjects = []string{"a", "b"}
	}
	return New(theme, b)
}

func text(s *Script) string {
	var steps []string
	for _, step := range s.Steps() {
		o := operation.Op{F: step.F, Ask: step.Ask}
		o.Ask.Key = ""
		steps = append(steps, o.DescribeRequest())
	}
	return strings.Join(steps, "; ")
}

func texts(scripts []*Script) (all []string) {
	for _, s := range scripts {
		all = append(all, text(s))
	}
	return all
}

// TestCounts pins the size of each space, which decides how deep a search gets in its time.
func TestCounts(t *testing.T) {
	var got strings.Builder
	for _, name := range []string{"nats", "kafka", "restart", "iggy", "redis", "pulsar", "rabbitmq"} {
		for _, theme := range Themes {
			s := space(t, name, theme)
			fmt.Fprint(&got, name, " ", theme)
			for n := 1; n <= 4; n++ {
				fmt.Fprint(&got, " ", len(s.Scripts(n)))
			}
			got.WriteString("\n")
		}
	}
	require.Equal(t, `nats storage 5 24 180 1312
nats consumers 2 16 117 961
nats lifecycle 3 34 308 2299
nats faults 2 12 68 278
nats transfer 2 12 56 300
kafka storage 3 15 77 374
kafka consumers 1 12 109 929
kafka lifecycle 1 6 28 112
kafka faults 1 6 34 126
kafka transfer 2 7 16 43
restart storage 4 13 42 125
restart consumers 2 31 216 1716
restart lifecycle 1 8 42 192
restart faults 2 11 66 271
restart transfer 3 11 32 85
iggy storage 1 3 7 14
iggy consumers 1 14 70 356
iggy lifecycle 0 0 0 0
iggy faults 1 4 15 44
iggy transfer 3 6 11 18
redis storage 2 6 15 41
redis consumers 1 9 45 210
redis lifecycle 0 0 0 0
redis faults 1 7 34 125
redis transfer 2 6 16 46
pulsar storage 2 6 12 26
pulsar consumers 2 12 47 181
pulsar lifecycle 0 0 0 0
pulsar faults 2 8 28 85
pulsar transfer 3 6 13 27
rabbitmq storage 1 2 4 7
rabbitmq consumers 1 5 19 100
rabbitmq lifecycle 0 0 0 0
rabbitmq faults 1 3 10 28
rabbitmq transfer 2 4 6 10
`, got.String())
}

func TestArgumentsComeFromTheModel(t *testing.T) {
	for _, c := range []struct {
		contract string
		theme    Theme
		script   string
		listed   bool
	}{
		{"nats", Storage, "append m1 subject a; purge at 3 subject a; append m2 subject a", true},
		{"nats", Storage, "append m1 subject a; purge at 4 subject a; append m2 subject a", false}, // like 3
		{"nats", Storage, "append m1 subject b; purge", false},                                     // like a
		{"nats", Storage, "append m1 subject a; append m2 subject a; append m3 subject b; purge at 2; purge subject b", true},
		{"nats", Storage, "append m1 subject a; append m2 subject b; append m3 subject a; purge subject b; purge at 2", true}, // a gap
		{"nats", Storage, "append m1 subject a; purge keep 1; purge", false},                                                  // the first changes nothing
		{"nats", Consumers, "append m1 subject a; poll next max 1; return m1; purge keep 1", true},
		{"nats", Consumers, "append m1 m2 subject a; purge at 2; poll next max 1; settle m2", true},
		{"nats", Consumers, "append m1 m2 subject a; purge at 2; poll next max 1; settle m1", false}, // m1 is not delivered
		{"nats", Lifecycle, "append m1 subject a; delete-consumer; purge; create-consumer earliest", true},
		{"kafka", Storage, "append m1 m2; delete-records at 1", true},
		{"kafka", Storage, "append m1; delete-records at 2; append m2", true}, // refused
		{"kafka", Lifecycle, "append m1; store-bookmark at 0; recreate-topic; append m2", true},
		{"restart", Consumers, "append m1; purge; append m2; store-bookmark at 0", true},
		{"redis", Storage, "append m1; append m2; purge at 2", true},
		{"redis", Storage, "append m1; purge at 2", false}, // no message has that ID
		{"rabbitmq", Consumers, "append m1; poll next max 1; purge; close", true},
	} {
		all := texts(space(t, c.contract, c.theme).Scripts(strings.Count(c.script, ";") + 1))
		require.Equal(t, c.listed, strings.Contains("\n"+strings.Join(all, "\n")+"\n", "\n"+c.script+"\n"), c.script)
	}
}

func TestBacklogs(t *testing.T) {
	scripts := space(t, "kafka", Storage).Backlogs()
	require.Len(t, scripts, 3*len(backlogPowers))
	steps := scripts[len(scripts)-1].Steps()
	require.Len(t, steps, BacklogSteps)
	require.Len(t, steps[0].Ask.Payloads, 1027)
	require.Equal(t, Step{F: operation.DeleteRecords, Ask: operation.Ask{At: operation.At(1025)}, Near: "m1026", Place: Inside}, steps[1])
}

func TestBookmarkDeletions(t *testing.T) {
	s := space(t, "restart", Consumers)
	require.Empty(t, s.BookmarkDeletions(2))
	require.Empty(t, space(t, "restart", Storage).BookmarkDeletions(3))
	shortest := []string{
		"append m1; poll next max 1 auto-commit; delete-bookmark",
		"append m1; store-bookmark at 0; delete-bookmark",
	}
	require.Equal(t, shortest, texts(s.BookmarkDeletions(3)))

	var longer []string
	for _, script := range shortest {
		for _, step := range []string{
			"append m2", "poll next max 1 auto-commit", "store-bookmark at 0", "delete-records at -1", "delete-records at 1", "purge",
		} {
			longer = append(longer, script+"; "+step)
		}
	}
	require.Equal(t, longer, texts(s.BookmarkDeletions(4)))
}

func TestNovelScriptsAreFewOfAll(t *testing.T) {
	for _, theme := range Themes {
		s := space(t, "nats", theme)
		all := map[string][]Step{}
		for _, script := range s.Scripts(4) {
			all[script.Key()] = script.Steps()
		}
		require.Len(t, all, len(s.Scripts(4)), "keys are unique")
		require.NotEmpty(t, s.Novel(4))
		require.Less(t, 2*len(s.Novel(4)), len(all), theme)
		for _, script := range s.Novel(4) {
			require.Equal(t, all[script.Key()], script.Steps())
		}
	}
}

func TestTiersHoldEachNovelScriptOnce(t *testing.T) {
	s := space(t, "nats", Consumers)
	var novel, sorted []string
	for n := 2; n <= 4; n++ {
		novel = append(novel, texts(s.Novel(n))...)
	}
	tiers := s.Tiers(4)
	for _, tier := range tiers {
		sorted = append(sorted, texts(tier)...)
	}
	slices.Sort(novel)
	slices.Sort(sorted)
	require.Equal(t, novel, sorted)
	require.Less(t, 5*len(tiers[0]), len(novel))

	shown := map[trait]bool{}
	for d, tier := range tiers {
		for _, script := range tier {
			adds := slices.DeleteFunc(script.visibleTraits(), func(t trait) bool { return shown[t] })
			require.Equal(t, d < int(details), len(adds) > 0)
			require.False(t, slices.ContainsFunc(adds, func(t trait) bool { return int(t.detail) < d }), "an earlier tier has the coarser traits")
			addAll(shown, adds...)
		}
	}
}

func TestWalksAreLongVariedAndRepeatable(t *testing.T) {
	walks := space(t, "kafka", Storage).Walks(8, 12)
	require.Equal(t, texts(walks), texts(space(t, "kafka", Storage).Walks(8, 12)))
	require.Len(t, slices.Compact(slices.Sorted(slices.Values(texts(walks)))), 8)
	require.True(t, slices.ContainsFunc(texts(walks), func(text string) bool { return strings.Count(text, "delete-records") > 3 }))
	for _, walk := range walks {
		require.Equal(t, 12, walk.Len())
	}
}

func TestReclaimsRemoveMoreThanHalf(t *testing.T) {
	scripts := space(t, "kafka", Storage).Reclaims()
	require.Len(t, scripts, 4)
	for _, script := range scripts {
		steps := script.Steps()
		appended, removed := len(steps[0].Ask.Payloads), int(steps[1].Ask.At.Offset)
		require.True(t, appended < 2*removed && removed < appended)
	}
}
