package foreign

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestSizeLimits starts each reader just below a limit, because a history of that size would take seconds to read.
func TestSizeLimits(t *testing.T) {
	histories := map[Format]string{
		CSV: "process,call,return,f,payloads\n0,1,2,append,a;b\n",
		Purgelab: `{"process":0,"type":"invoke","f":"poll","value":{"at":0},"time":1}
{"process":0,"type":"ok","f":"poll","value":{"records":["a","b"]},"time":2}`,
		Jepsen: `{:process 0 :type :invoke :f :poll :value [[:poll]]}
{:process 0 :type :ok :f :poll :value [[:poll {0 [[0 1] [1 2]]}]]}`,
	}
	for format, text := range histories {
		read := func(before size) error {
			r := Reader{size: before}
			return r.Add("h", format, strings.NewReader(text))
		}
		require.NoError(t, read(size{halves: 2 * (maxOperations - 1), messages: maxMessages - 2}), format)
		require.ErrorContains(t, read(size{halves: 2 * maxOperations}), "more than 2,000,000 operations", format)
		require.ErrorContains(t, read(size{messages: maxMessages - 1}), "more than 20,000,000 messages", format)
	}
}
