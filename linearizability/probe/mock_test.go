package probe

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/linearizability/probe/internal/config"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// mockLag is the delay of a mock broker that simulates lag. The mocks compare it with the clock and
// run no timers, so a busy machine cannot lengthen the delay.
const mockLag = 15 * time.Millisecond

// mock is an in-memory broker. It is correct except for the deviations (quirks) that a test
// enables.
type mock struct {
	adapter.Profile
	quirks []string
	turns  int
}

func (m *mock) is(quirk string) bool { return slices.Contains(m.quirks, quirk) }

// every returns true in one of n calls.
func (m *mock) every(n int) bool {
	m.turns++
	return m.turns%n == 0
}

// mockBroker runs the requests of all connections one at a time.
type mockBroker struct {
	profile adapter.Profile
	do      func(connection int, o *operation.Op) (operation.Answer, error)

	mu          sync.Mutex
	connections int
}

type mockClient struct {
	*mockBroker
	id int
}

func (b *mockBroker) Create(context.Context) (adapter.Profile, error) { return b.profile, nil }
func (b *mockBroker) Delete(context.Context) error                    { return nil }
func (mockClient) Close()                                             {}

func (b *mockBroker) Connect(context.Context, int) (adapter.Client, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.connections++
	if b.profile.ReportsLag {
		return promptClient{mockClient{b, b.connections}}, nil
	}
	return mockClient{b, b.connections}, nil
}

// promptClient reports, as that of NATS does, whether the consumers have caught up. They always have.
type promptClient struct{ mockClient }

func (promptClient) CaughtUp(context.Context) (bool, error) { return true, nil }

func (c mockClient) Do(_ context.Context, o *operation.Op) (operation.Answer, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.do(c.id, o)
}

// newMockState returns the function that serves the requests to a new topic of m's contract.
func newMockState(m mock) func(connection int, o *operation.Op) (operation.Answer, error) {
	switch m.Semantics {
	case "nats", "pulsar":
		return (&livingStream{mockStream: mockStream{mock: m}}).do
	case "rabbitmq":
		return (&mockQueue{mock: m}).do
	}
	return (&livingLog{mockLog: mockLog{mock: m}}).do
}

// probeMock probes a mock broker with one client. quirks is a space-separated list of the
// deviations from correct behaviour to enable.
func probeMock(t *testing.T, profile adapter.Profile, quirks string, changes ...func(*Options)) *Result {
	t.Helper()
	profile.Version = "mock"
	b := &mockBroker{profile: profile, do: newMockState(mock{Profile: profile, quirks: strings.Fields(quirks)})}
	o := Defaults("exec")
	o.Command, o.Out, o.Clients = []string{"true"}, t.TempDir(), 1
	o.Duration, o.Rate, o.SettleTimeout = 200*time.Millisecond, 400, 300*time.Millisecond
	for _, change := range changes {
		change(&o)
	}
	c, err := config.New(o)
	require.NoError(t, err)
	c.Command = nil // as with a built-in adapter, no trial of each feature precedes the workload
	c.Adapter.Open = func(adapter.Config) (adapter.Broker, error) { return b, nil }
	r, err := runAttempts(t.Context(), c)
	require.NoError(t, err)
	return r
}

type entry struct {
	at      int64
	payload op.Payload
	subject string
}

func selectEntries(entries []entry, from, to int64, subject string) []entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e entry) bool {
		return e.payload == "" || e.at < from || e.at >= to || subject != "" && e.subject != subject
	})
}

func at(offset int64) operation.Answer { return operation.Answer{Position: operation.At(offset)} }

// records answers a poll with as many of the entries as it asked for.
func records(entries []entry, ask *operation.Ask) operation.Answer {
	answer := operation.Answer{Records: []operation.Record{}}
	for _, e := range entries[:min(len(entries), int(*ask.Max))] {
		answer.Records = append(answer.Records, operation.Record{At: operation.At(e.at), Payload: e.payload})
	}
	return answer
}

// timeline holds the past values of a mock broker's state, each with its time.
type timeline[T any] struct {
	times  []time.Time
	values []T
}

func (t *timeline[T]) add(v T) {
	t.times, t.values = append(t.times, time.Now()), append(t.values, v)
}

// lagging returns the value as of mockLag ago.
func (t *timeline[T]) lagging() (v T) {
	if n, _ := slices.BinarySearchFunc(t.times, time.Now().Add(-mockLag), time.Time.Compare); n > 0 {
		v = t.values[n-1]
	}
	return v
}
