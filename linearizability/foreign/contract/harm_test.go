package contract

import (
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/broker"
)

func TestClassNamesTheHarmThatWasSeen(t *testing.T) {
	const (
		stored   = "append payloads=a;b position=0 timestamp=100\n"
		deleted  = stored + "delete-records at=1 position=1\n"
		lookup   = "list-offsets which=timestamp at_time=50 position=0 timestamp=100\n"
		earliest = "list-offsets which=earliest position=1\n"
		readAll  = "poll strategy=offset at=0 max=9 records=0=a;1=b\n"
		last     = "append payloads=a position=1\npoll strategy=last max=1 records=\n"
	)
	for _, c := range []struct {
		contract, script string
		want             broker.Class
	}{
		{"kafka", deleted + lookup, broker.WrongLookup},
		{"kafka", deleted + lookup + "list-offsets which=earliest position=0", broker.StartBack},
		{"kafka", stored + earliest + readAll, broker.WrongEarliest},
		{"kafka", stored + "settled process=nemesis\n" + readAll + earliest, broker.WrongEarliest},
		{"kafka", stored + readAll + earliest, broker.LostAppend},
		{"kafka", stored + "settled process=nemesis\n" + readAll + earliest + "poll strategy=first max=9 records=1=b", broker.LostAppend},
		{"nats", last + "poll strategy=first max=1 records=1=a", broker.WrongStart},
		{"nats", last + "poll strategy=first max=1 records=", broker.LostAppend},
	} {
		found := violationsOf(reportOf(t, find(t, c.contract), loadScript(t, c.script)))
		require.NotEmpty(t, found, c.script)
		require.EqualValues(t, c.want, found[0].Class, c.script)
	}
}
