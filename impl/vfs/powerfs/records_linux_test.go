package powerfs

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyRecordsAreTornWithinAPage(t *testing.T) {
	for name, c := range map[string]struct {
		commands string
		messages []string
		want     []string
	}{
		"first record":   {"printf '<one><two>' >>a", []string{"one", "two"}, []string{"aaaa<one><t"}},
		"later record":   {"printf '<one>' >>a", []string{"aaa", "one"}, []string{"aaaa<o", "aaaa<"}},
		"index entry":    {"printf '<123>' >>a", []string{"aaa", "one"}, nil},
		"padded slot":    {"printf 'one ' >>a", []string{"aaa", "one"}, nil},
		"replacing file": {"printf '<one>' >c; mv c a; sync .", []string{"one"}, nil},
		"preallocated":   {"fallocate -l 99 a; sync a; printf '<one>' 1<>a", []string{"one"}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			_, snapshot := afterShell(t, c.commands)
			var torn []string
			for _, after := range snapshot.PowerLosses(false, c.messages) {
				after.Disk.disk.Walk(func(path string, _ uint64, _ bool, data []byte) {
					if path == "a" && after.Loss.Assumption != "" {
						torn = append(torn, string(data))
					}
				})
			}
			require.Equal(t, c.want, torn)
		})
	}
}
