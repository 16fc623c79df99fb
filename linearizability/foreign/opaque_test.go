package foreign

import (
	"bufio"
	"cmp"
	"strings"
	"testing"

	"purgelab/model/operation"

	"github.com/stretchr/testify/require"
)

func TestOpaquePositionsAreOrdered(t *testing.T) {
	for _, ascending := range [][]string{
		{"0", "9-10", "10", "10-0", "10-9", "10-10", "1798262467174-0", "18446744073709551615-18446744073709551615"},
		{"0/FF", "0/100", "0/16B3748", "A/0", "10/0"},
		{"01ARZ3NDEKTSV4RRFFQ69G5F9Z", "01ARZ3NDEKTSV4RRFFQ69G5FA0", "0ZZZZZZZZZZZZZZZZZZZZZZZZZ", "10000000000000000000000000"},
		{"007", "7", "08", "49590338271490256608559692538361571095921575989136588898"},
	} {
		for i, a := range ascending {
			for k, b := range ascending {
				require.Equal(t, cmp.Compare(i, k), operation.OpaqueAt(a).Compare(*operation.OpaqueAt(b)), "%s, %s", a, b)
			}
		}
	}
}

func TestTableSplitsRecordsOnlyBesideOpaquePositions(t *testing.T) {
	for position, want := range map[string]operation.Record{"5": {Payload: "5-0=a"}, "5-0": {At: operation.OpaqueAt("5-0"), Payload: "a"}} {
		table := "process,call,return,f,payloads,position,strategy,records\n0,1,2,append,a," + position + ",,\n0,3,4,poll,,,first,5-0=a\n"
		ops, err := Read("h.csv", CSV, bufio.NewReader(strings.NewReader(table)))
		require.NoError(t, err)
		require.Equal(t, []operation.Record{want}, ops[1].Answer.Records)
	}
}

func TestMissingValueIsNoOpaquePosition(t *testing.T) {
	_, err := Read("h.csv", CSV, bufio.NewReader(strings.NewReader("process,call,return,f,payloads,position\n0,1,2,append,a,NaN\n")))
	require.ErrorContains(t, err, `h.csv:2:16: position "NaN"`)
}
