package contract

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/verdict"
)

// Release 1e0891b8 wrote the certificate. It ignored the replies that overlap the deletion and the creation.
func TestReleasedCertificateOfADeletion(t *testing.T) {
	read := func(name string) string {
		text, err := os.ReadFile("testdata/released/" + name)
		require.NoError(t, err)
		return string(text)
	}
	c, history, order := find(t, "kafka"), read("deletion.csv"), read("deletion.order")
	for name, test := range map[string]struct {
		history, order string
		want           verdict.Verdict
	}{
		"as written":          {history, order, verdict.Pass},
		"wrong ignored reply": {strings.Replace(history, "2=c", "2=z", 1), order, verdict.Undecided},
		"swapped appends":     {history, strings.Replace(order, "2\n3\n", "3\n2\n", 1), verdict.Undecided},
		"truncated":           {history, order[:strings.Index(order, "partition 1")], verdict.Undecided},
		"empty":               {history, "", verdict.Undecided},
	} {
		r, _, err := c.VerifyCertificate(t.Context(), loadText(t, test.history), strings.NewReader(test.order))
		require.NoError(t, err, name)
		require.Equal(t, test.want, r.Verdict, "%s: %s", name, r.Reason)
	}
}
