package contract

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/history"
)

// declaring reads a history that has only a contract event with the given fields.
func declaring(fields string) (c Contract, err error) {
	h, err := LoadStream("h", strings.NewReader(`{"process":"nemesis","type":"info","f":"contract","value":{`+fields+`},"time":0}`))
	if err == nil {
		c, err = Declared(h.Declared)
	}
	if err == nil {
		err = c.Validate(h)
	}
	return c, err
}

func TestLimitsAreWrittenAsTheyAreRead(t *testing.T) {
	c, err := declaring(`"semantics":"nats","limits":{"messages":1,"bytes":2,"padded_to":3,"message_overhead":4,"append_overhead":5,"Per-Subject":6,"age":7.5,"ack_wait":"8"}`)
	require.NoError(t, err)
	want := history.Limits{Messages: 1, Bytes: 2, PaddedTo: 3, MessageOverhead: 4, AppendOverhead: 5, PerSubject: 6, Age: "7.5", AckWait: "8"}
	require.Equal(t, want, c.Limits)
	var text bytes.Buffer
	require.NoError(t, c.Declaration().Write(&text))
	h, err := LoadStream("h", &text)
	require.NoError(t, err)
	require.Equal(t, want, h.Declared.Limits)
}

func TestInvalidLimits(t *testing.T) {
	for fields, want := range map[string]string{
		`"semantics":"nats","limits":5`:                                 "expected an object",
		`"semantics":"nats","limits":{"size":5}`:                        `unknown limit "size"`,
		`"semantics":"nats","limits":{"bytes":-1}`:                      "expected a whole number",
		`"semantics":"nats","limits":{"age":"5s"}`:                      "name it with --time-unit",
		`"semantics":"nats","limits":{"message_overhead":5}`:            "need the limit bytes",
		`"semantics":"kafka","limits":{"ack_wait":5}`:                   "kafka has no ack_wait",
		`"semantics":"kafka","limits":{"tombstone_age":5}`:              "needs the limit per_subject",
		`"semantics":"rabbitmq","limits":{"age":5}`:                     "use --allow retention",
		`"semantics":"nats","allow":["retention"],"limits":{"bytes":5}`: "use one or the other",
	} {
		_, err := declaring(fields)
		require.ErrorContains(t, err, want, fields)
	}
}

// Older histories may give a fault event a name that now also names an operation, such as an
// operation on a topic. Such events are still read as faults.
func TestNemesisMayRecreateATopic(t *testing.T) {
	for _, text := range []string{
		`{"process":"nemesis","type":"info","f":"recreate-topic","time":1}` + "\n" + `{"process":0,"type":"invoke","f":"purge","time":2}`,
		"process,call,return,f\nnemesis,1,,delete-consumer\n0,2,3,purge\n",
	} {
		h, err := LoadStream("h", strings.NewReader(text))
		require.NoError(t, err)
		require.Equal(t, 1, h.Len())
	}
}
