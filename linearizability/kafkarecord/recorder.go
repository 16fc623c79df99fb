// Package kafkarecord is a proxy between Kafka's clients and its brokers that writes a history of their requests.
//
// A Recorder has one listener for each broker, and rewrites the addresses in replies so that clients stay with it. Each
// partition of a request becomes one operation. Its call is the time before the request is forwarded, and its return
// the time after the reply has arrived, so the operation's interval contains the broker's own.
//
// The history must hold only what a correct broker promises. A reply that promises less than it seems to, such as an
// empty Fetch at a byte limit, is left out by a rule of the protocol. No rule depends on the client. The recorder gives
// no verdict: it writes the limits and allowances of each topic, its omissions and its errors into the history.
//
//	listener.go    the listeners, and the addresses in replies
//	connection.go  forwards the frames of one connection, and pairs replies with requests
//	frame.go       the size and the header of a frame
//	batch.go       record batches, and the names of records
//	cluster.go     what the recorder remembers of topics and partitions
//	operation.go   the operations of a request, and their lines in the history
//	history.go     the file, and its contract
//	produce.go     the rule for that request; likewise fetch.go, offsets.go, topics.go, commits.go and transactions.go
//	fencing.go     the aborts by a newer producer, and by a timeout
//	unacknowledged.go  finds the writes with acks=0
//	aborted.go     the records that a client skips under read_committed
//	stalled.go     the empty fetches for which the protocol has no reason
//	otherwriters.go  what tells the records of a client outside the recording from those that a broker invents
//	share.go       the reads of share groups
//	members.go     the members of groups
//	settings.go    the settings of a topic, and its limits over time
//	omissions.go   the events for what is allowed, left out or missed
//	survey.go      the recorder's own client, and what it asks before the recording
//	watch.go       what it asks during the recording
//	hold.go        delays the requests that remove evidence
//	readback.go    reads records (readlogs.go, readrecords.go) and commits, before those requests and at the end
//	queries.go     the requests for that
//
// The recorder's memory grows with the topics, groups, members, producers and connections, and not with the requests. The names in
// parentheses in comments are functions of Apache Kafka.
package kafkarecord

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"purgelab/linearizability/history"
)

// Options configure a Recorder.
type Options struct {
	// Bootstrap lists the HOST:PORT of some brokers. The recorder connects only to these, and to the brokers that they name.
	Bootstrap []string
	// Listen is the address that stands for the first of them. The other listeners get free ports of its host.
	Listen string
	// Out is the path of the history. An existing file is replaced only if it is an earlier recording, and Force is set.
	Out   string
	Force bool
	// Allow lists allowances that the history declares besides those that the recorder finds necessary.
	Allow []string
	// SASL, if not nil, authenticates the recorder's own requests. Clients authenticate themselves.
	SASL sasl.Mechanism
	// Patience is how long the recorder repeats its own requests while none makes progress.
	Patience time.Duration
	// MaxDeletionDelay, if not 0, is the time within which every broker must apply the deletion of a topic, or the end of a
	// transaction. By default that is history.DefaultDeletionDelay, and a deletion has no bound if a broker may have been cut off.
	MaxDeletionDelay time.Duration
	// Warn is called with each new entry of Summary.Errors.
	Warn func(text string)
}

// Summary describes a finished recording.
type Summary struct {
	// Operations counts those of the clients.
	Operations int
	// Errors lists what the recorder could not forward or read. The history has each as an event.
	Errors []string
}

// maxErrors limits Summary.Errors.
const maxErrors = 10

// Recorder is a running proxy.
type Recorder struct {
	options      Options
	addresses    []string
	own          *kgo.Client
	decompressor kgo.Decompressor
	stopWatching func()
	written      chan struct{} // wakes the watcher
	// running counts the goroutines that accept and serve.
	running sync.WaitGroup

	mu sync.Mutex // guards the fields below, and everything that they refer to
	listeners
	cluster
	history     *historyFile // nil before the recording begins, and after it ends
	began       time.Time
	now         int64 // the last time that lock has returned
	connections map[*connection]bool
	closed      bool   // to clients
	mayAsk      bool   // the brokers answer the recorder's own client
	accepted    uint32 // counts the connections
	commitsHeld int64  // the time for which OffsetCommits have been held
	processes   int
	scratch     fields // the memory for the records of a reply
	summary     Summary
	omitted     [omissions]int
	// missedAnywhere is an error after which any topic may lack a write, or "".
	missedAnywhere string
}

// Start connects to the cluster, creates the history, and begins to serve clients.
func Start(ctx context.Context, o Options) (*Recorder, error) {
	r := &Recorder{options: o, began: time.Now(), connections: map[*connection]bool{}, cluster: newCluster(), written: make(chan struct{}, 1)}
	if err := r.start(ctx); err != nil {
		r.disconnect()
		return nil, err
	}
	return r, nil
}

func (r *Recorder) start(ctx context.Context) error {
	if err := checkReplaceable(r.options.Out, r.options.Force); err != nil {
		return err
	}
	if err := r.listenForBootstrap(); err != nil {
		return err
	}
	if err := r.connect(ctx); err != nil {
		return err
	}
	answered := r.survey(ctx)
	file, err := createHistory(r.options.Out, r.options.Force)
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.history, r.mayAsk = file, answered
	r.acceptClients()
	r.stopWatching = r.watch(answered)
	return nil
}

// Address returns what clients must use in place of Options.Bootstrap, separated by commas.
func (r *Recorder) Address() string { return strings.Join(r.addresses, ",") }

// Finish disconnects the clients, reads every partition and commit that they have used, and completes the history. It
// completes the history even if ctx ends the reading. A failure of the clients, if not nil, prevents a pass. The
// error is that of the file.
func (r *Recorder) Finish(ctx context.Context, failure error) (Summary, error) {
	r.disconnectClients()
	r.stopWatching()
	if err := r.finalRead(ctx); err != nil {
		r.report(fmt.Errorf("the final read is incomplete: %w", err))
	}
	r.disconnect()
	if failure != nil {
		r.summary.Errors = append(r.summary.Errors, failure.Error())
	}
	return r.closeHistory()
}

func (r *Recorder) closeHistory() (Summary, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, t := range r.sortedTopics() {
		for _, p := range t.sortedPartitions() {
			r.abandonUnreplicated(p)
			r.abandonUnacknowledged(p)
			r.writeWithheld(p)
		}
	}
	r.abandonTransactions()
	r.noteStarvedShares()
	d := history.Declaration{Allow: slices.Compact(slices.Sorted(slices.Values(r.options.Allow)))}
	if r.deletedTopic && r.boundsDeletions() {
		d.MaxPurgeDelay = r.deletionDelay().String()
	}
	if r.usedTransactions {
		d.MaxMarkerDelay = r.deletionDelay().String()
	}
	err := r.history.close(d, r.failedWithoutFault(), r.finalEvents())
	r.history = nil
	return r.summary, err
}

// boundsDeletions reports whether a broker is to blame if it serves a deleted topic after deletionDelay. One that has lost
// its controller keeps serving, and the others only elect new leaders.
func (r *Recorder) boundsDeletions() bool {
	return r.options.MaxDeletionDelay > 0 || !r.replicated || !r.changedLeader && !r.lostBroker
}

func (r *Recorder) deletionDelay() time.Duration {
	usual, _ := time.ParseDuration(history.DefaultDeletionDelay)
	return cmp.Or(r.options.MaxDeletionDelay, usual)
}

// lock locks r.mu, and returns the time in microseconds. Times rise strictly, in the order in which the rules see
// the requests and replies of all brokers.
func (r *Recorder) lock() int64 {
	r.mu.Lock()
	r.now = max(r.now+1, time.Since(r.began).Microseconds())
	return r.now
}

// report adds an entry to Summary.Errors. The caller must not hold r.mu.
func (r *Recorder) report(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addError(err)
}

func (r *Recorder) addError(err error) {
	if text := err.Error(); len(r.summary.Errors) < maxErrors && !slices.Contains(r.summary.Errors, text) {
		r.summary.Errors = append(r.summary.Errors, text)
		if r.history != nil && r.options.Warn != nil {
			r.options.Warn(text)
		}
	}
}

// firstError returns the first entry of Summary.Errors, or nil.
func (r *Recorder) firstError() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.summary.Errors) == 0 {
		return nil
	}
	return errors.New(r.summary.Errors[0])
}

// disconnectClients returns when every request of a client has a reply or an unknown outcome. It first forwards what
// the clients that have exited left in their sockets.
func (r *Recorder) disconnectClients() {
	r.mu.Lock()
	r.closed = true
	r.closeListeners()
	clients := slices.DeleteFunc(slices.Collect(maps.Keys(r.connections)), func(c *connection) bool { return c.own })
	r.mu.Unlock()
	timer := time.AfterFunc(lingerTime, func() {
		for _, c := range clients {
			c.hangUp()
		}
	})
	defer timer.Stop()
	for _, c := range clients {
		<-c.ended
	}
}

// disconnect also ends the recorder's own connections.
func (r *Recorder) disconnect() {
	r.disconnectClients()
	if r.own != nil {
		r.own.Close()
	}
	r.mu.Lock()
	r.stopped = true
	for c := range r.connections {
		c.hangUp()
	}
	r.mu.Unlock()
	r.running.Wait()
}
