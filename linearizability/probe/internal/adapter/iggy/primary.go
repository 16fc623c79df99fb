package iggy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// Each partition is a consensus group of its own. No request names its primary, so this file finds it by the
// refusals of the backups. Since pull request 3987 a backup forwards writes instead. The adapter therefore marks them as
// forwarded already, which limits a request to one hop (forward.rs), and Leader checks that only one node accepts.

const (
	// lifecycleBusy refuses a write while a lifecycle operation, such as a deletion, is being applied. Iggy's SDK sends the write again.
	lifecycleBusy = "lifecycle_busy"
	// historyUnavailable answers a request whose partition was deleted or created again meanwhile. It is temporary, but does not
	// say whether the request had an effect before that.
	historyUnavailable = "history_unavailable"
	// notAccepted turns a request away that may succeed later. Since 0.9.0 it also answers a read of a partition that the node has yet to create.
	notAccepted = "transient_not_accepted"
	// ownConsumer is a consumer that no history mentions. The adapter stores its offset to see whether a
	// node commits writes.
	ownConsumer = 99
	// lookAgainPause is the wait before a request that no node was ready for is sent again.
	lookAgainPause = 50 * time.Millisecond
)

var (
	// unacceptedCodes are the errors with which a node turns a request away before it enters a log. After any
	// other server error the request may still commit: transient_not_committed, a 504, and
	// cannot_establish_connection, which also answers a write that a view change has cancelled.
	unacceptedCodes = []string{notAccepted, "not_primary", "too_many_in_flight_writes", "server_busy"}
	// stateCodes are the refusals that depend on the partition's state. A node decides them from its own
	// copy, before it checks that it is the primary.
	stateCodes = []string{"invalid_offset", "consumer_offset_not_found"}
)

// write sends an append, or a change of a consumer offset, to the partition's primary. It offers the
// request to one node after the other while that provably has no effect, so it commits at most once.
//
// A backup's refusal may rest on an old state. A refusal therefore counts only if all nodes give it.
func (c *client) write(ctx context.Context, method, path string, in, out any) (err error) {
	for begin := time.Now(); ; time.Sleep(lookAgainPause) {
		first, refusals, busy := int(c.primary.Load()), 0, false
		for i := range c.nodes {
			node := (first + i) % len(c.nodes)
			switch err = c.callNode(ctx, node, method, path, in, out); {
			case err == nil:
				c.found(node)
				return nil
			case slices.Contains(stateCodes, errorCode(err)):
				refusals++
			case !errors.Is(err, adapter.ErrNoEffect) || errors.Is(err, adapter.ErrSetup):
				return err
			default:
				busy = busy || adapter.Status(err) != 0
			}
		}
		if refusals == len(c.nodes) {
			return err
		}
		if !busy || !hasTime(ctx, begin) {
			return adapter.NoEffect(fmt.Errorf("no node accepted the request; the last answer: %v", err))
		}
	}
}

// renewSession makes sure that the next change of the metadata does not meet an evicted session. The nodes
// of a cluster number their sessions independently, so the first write on one node can evict that of
// another, which then answers 401 once. Creating the stream again takes that answer, and changes nothing.
func (c *client) renewSession(ctx context.Context) {
	if len(c.nodes) > 1 {
		_ = c.create(ctx, "/streams", map[string]any{"name": c.Topic}) // the request that follows reports any lasting error
	}
}

// ownOffset is the request that stores an offset of ownConsumer.
var ownOffset = storeRequest(ownConsumer, 0)

// Leader implements adapter.Replicated. An empty partition takes no offset, so its primary is taken to be
// the node that accepted the latest write.
func (b *broker) Leader(ctx context.Context) (int, error) {
	c, err := b.connect(ctx)
	if err != nil {
		return 0, err
	}
	defer c.Close()
	if err = c.findPrimary(ctx); err == nil {
		err = c.checkPrimary(ctx)
	}
	if err != nil && b.Warn != nil {
		b.Warn("the primary of a partition was not found, so a fault at the leader or a follower may hit another node: %v", err)
	}
	return int(b.primary.Load()), err
}

// checkPrimary returns an error if the primary is only a guess, or if another node accepts writes too.
func (c *client) checkPrimary(ctx context.Context) error {
	if len(c.nodes) == 1 {
		return nil
	}
	if c.guessed.Load() {
		return errors.New("the partition is empty, and takes no write that would show its primary")
	}
	if c.callNode(ctx, (int(c.primary.Load())+1)%len(c.nodes), http.MethodPut, c.topic+"/consumer-offsets", ownOffset, nil) == nil {
		return errors.Join(errors.New("the backups forward writes"), c.dropOwnOffset(ctx))
	}
	return nil
}

// guessFirstPrimary sets the primary of a new partition. That begins in view 0 or, since pull request 3985, in the view of
// the metadata. Both have the first node as their primary only if that node leads the metadata.
func (c *client) guessFirstPrimary(ctx context.Context) {
	var metadata struct{ Nodes []struct{ Role string } }
	c.found(0)
	if len(c.nodes) > 1 {
		err := c.call(ctx, http.MethodGet, "/cluster/metadata", nil, &metadata)
		c.guessed.Store(err != nil || !c.Local || len(metadata.Nodes) == 0 || !strings.EqualFold(metadata.Nodes[0].Role, "leader"))
	}
}

// unforwarded is a transport that keeps a backup from forwarding the writes of a partition.
type unforwarded struct{ *http.Transport }

func (t unforwarded) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodGet && (strings.HasSuffix(r.URL.Path, "/messages") || strings.Contains(r.URL.Path, "/consumer-offsets")) {
		r = r.Clone(r.Context())
		r.Header.Set("iggy-forwarded", "1")
	}
	return t.Transport.RoundTrip(r)
}

func (b *broker) found(primary int) {
	b.primary.Store(int32(primary))
	b.guessed.Store(false)
}

func (c *client) findPrimary(ctx context.Context) error {
	err := c.write(ctx, http.MethodPut, c.topic+"/consumer-offsets", ownOffset, nil)
	if err == nil {
		err = c.dropOwnOffset(ctx)
	}
	if slices.Contains(stateCodes, errorCode(err)) {
		return nil
	}
	return err
}

// dropOwnOffset deletes the offset of ownConsumer if it would hold up DeleteSegments.
func (c *client) dropOwnOffset(ctx context.Context) error {
	if c.segments == nil {
		return nil
	}
	return c.write(ctx, http.MethodDelete, fmt.Sprintf("%s/consumer-offsets/%d?partition_id=0", c.topic, ownConsumer), nil, nil)
}

// avoidBackups precedes a read. A backup may not know of the latest commits, so the read waits for a new
// primary if the former has fallen silent.
func (c *client) avoidBackups(ctx context.Context) error {
	if !c.guessed.Load() {
		return nil
	}
	if err := c.findPrimary(ctx); err != nil && c.filled.Load() {
		return adapter.NoEffect(fmt.Errorf("looking for the primary: %w", err))
	}
	return nil
}

// confirmAutoCommit waits until the offset that a poll on the node has committed is durable. Iggy answers
// the poll first, and its source calls that commit best-effort. A later write of the partition commits
// after it.
func (c *client) confirmAutoCommit(ctx context.Context, node int) error {
	for {
		switch err := c.callNode(ctx, node, http.MethodPut, c.topic+"/consumer-offsets", ownOffset, nil); {
		case err == nil || errorCode(err) == "invalid_offset": // a purge has removed every offset
			return nil
		case adapter.Status(err) != http.StatusTooManyRequests:
			return fmt.Errorf("could not confirm the auto-commit: %v", err) // the poll itself had an effect
		}
		time.Sleep(lookAgainPause)
	}
}

// ReadReplica implements adapter.ReplicaReading. Every node serves polls from its own copy.
func (b *broker) ReadReplica(ctx context.Context, node int) ([]operation.Record, error) {
	c, err := b.connect(ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.readLog(ctx, node)
}

func (c *client) readLog(ctx context.Context, node int) (log []operation.Record, _ error) {
	ask := operation.Ask{Strategy: op.First, Max: new(uint32(maxSegmentRead))}
	if c.segments == nil {
		*ask.Max = 1000
	}
	for {
		answer, err := c.pollNode(ctx, node, ownConsumer, &ask)
		n := len(answer.Records)
		if err != nil || n == 0 || ask.At != nil && answer.Records[n-1].At.Offset < ask.At.Offset {
			return log, err
		}
		log = append(log, answer.Records...)
		ask.Strategy, ask.At = op.AtOffset, operation.At(answer.Records[n-1].At.Offset+1)
	}
}
