package purgelabd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// statusTimeout bounds the wait for one node's status. A paused node does not answer.
const statusTimeout = 500 * time.Millisecond

// maxPollBytes is the server's limit on the size of a poll's reply. The probe never asks for more,
// so that the checker can treat a reply that was cut short as a violation.
const maxPollBytes = 1 << 20

type broker struct {
	adapter.Config
	path string // of the topic
	// advance is set if the topic uses the advance design, in which a purge takes its sequence
	// number from a partition session.
	advance bool
	// incarnation is the latest incarnation that the clients know.
	incarnation     atomic.Uint32
	purges, appends atomic.Int64 // sent so far
	issued          sync.Map     // set of every issuedSession so far

	mu      sync.Mutex
	idle    []*sessions
	clients int // number of clients that have received sessions
	// transfers is the last count of state transfers of each server process.
	transfers map[process]int
}

// process identifies one run of one node.
type process struct {
	ID      int    `json:"id"`
	Started string `json:"started"`
}

type status struct {
	process
	Version   string
	Transfers int `json:"state_transfers"`
	Topics    []topic
}

type topic struct {
	Name, Design, Messages, Bookmarks string
	Partitions                        []struct {
		Leader      int
		Incarnation uint32
		State       string
		Generation  op.Generation
		Start, End  int64
	}
}

func open(config adapter.Config) (adapter.Broker, error) {
	return &broker{Config: config, path: "/v1/topics/" + config.Topic, transfers: map[process]int{}}, nil
}

func (b *broker) Connect(_ context.Context, node int) (adapter.Client, error) {
	return b.connect(node), nil
}

func (b *broker) connect(node int) *client {
	return &client{
		broker: b, http: adapter.NewHTTP(b.Addrs[node%len(b.Addrs)], b.TLS), node: node,
		sessions: b.acquire(),
	}
}

func (b *broker) uses(f operation.Feature) bool { return !slices.Contains(b.Without, string(f)) }

// settings are the fields of the request that creates the topic.
func (b *broker) settings() map[string]any {
	fields := map[string]any{}
	if b.Server.Design != "" {
		fields["design"] = b.Server.Design
	}
	if b.partitions() > 1 {
		fields["partitions"] = b.partitions()
	}
	return fields
}

// call sends one request to a node, on a connection of its own.
func (b *broker) call(ctx context.Context, node int, method, path string, in, out any) error {
	h := adapter.NewHTTP(b.Addrs[node], b.TLS)
	defer h.Close()
	return h.Call(ctx, method, path, "", in, out)
}

func (b *broker) Create(ctx context.Context) (adapter.Profile, error) {
	err := b.call(ctx, 0, http.MethodPut, b.path, b.settings(), nil)
	if adapter.Status(err) == http.StatusBadRequest {
		if strings.Contains(err.Error(), "needs segment files") { // a search then leaves that design out
			err = fmt.Errorf("%w: %w", errors.ErrUnsupported, err)
		}
		err = adapter.Setup(err)
	}
	if err != nil && adapter.Status(err) != http.StatusConflict {
		return adapter.Profile{}, err
	}
	var t topic
	var s status
	if err := errors.Join(b.call(ctx, 0, http.MethodGet, b.path, nil, &t), b.call(ctx, 0, http.MethodGet, "/v1/status", nil, &s)); err != nil {
		return adapter.Profile{}, err
	}
	if len(t.Partitions) <= b.probed() || t.Partitions[b.probed()].Incarnation == 0 {
		return adapter.Profile{}, errors.New("the topic has no incarnation yet")
	}
	b.incarnation.Store(t.Partitions[b.probed()].Incarnation)
	p := adapter.Profile{
		Version:   fmt.Sprintf("purgelabd %s (%s, messages %s, bookmarks %s)", s.Version, t.Design, t.Messages, t.Bookmarks),
		Semantics: "restart",
		Features: []operation.Feature{
			operation.FeaturePollOffset, operation.FeaturePollFirst, operation.FeaturePollLast, operation.FeaturePollNext, operation.FeatureAutoCommit, operation.FeatureBookmarks,
			operation.FeatureDeleteBookmark, operation.FeatureListOffsets, operation.FeatureTimestamps, operation.FeatureDeleteRecords, operation.FeaturePurge, adapter.Recreate,
		},
	}
	if len(b.Addrs) == b.Replicas {
		p.Features = append(p.Features, adapter.ReplicaReads)
	}
	if b.Local && b.Replicas > 1 && b.fillerOps() <= maxFillerOps {
		p.Features = append(p.Features, adapter.Snapshot)
	}
	if size := b.Settings.Int(adapter.PayloadBytes.Name); size > 0 {
		p.MaxRead = max(maxPollBytes/size, 1)
		p.MaxPull = p.MaxRead
	}
	if b.advance = t.Design == "advance"; b.advance {
		p.Semantics = "continue"
	}
	if b.Server.Defect != "" {
		p.Version += " with the defect " + b.Server.Defect
	}
	return p, nil
}

// Resolver implements adapter.Fencing. It returns a predicate on the writes acknowledged after a restart.
// A true result means that the given request, whose outcome is unknown, can no longer take effect.
//
// Normally any append is enough, because it is applied after every earlier entry of the partition's
// Raft log that will ever commit. A purge may still be waiting in the metadata log, so it needs a
// later purge (docs/contract.md).
func (b *broker) Resolver(unknown *operation.Op) func(*operation.Op) bool {
	confirmation := operation.Append
	if unknown.F == operation.Purge {
		confirmation = operation.Purge
	}
	return func(o *operation.Op) bool { return o.F == confirmation }
}

func (b *broker) Delete(ctx context.Context) (err error) {
	for node := range b.Addrs {
		if err = b.call(ctx, node, http.MethodDelete, b.path, nil, nil); err == nil || adapter.Status(err) == http.StatusNotFound {
			return nil
		}
	}
	return err
}

// statuses fetches the status of all nodes concurrently. A node that does not answer gets the zero
// status.
func (b *broker) statuses(ctx context.Context) []status {
	ctx, cancel := context.WithTimeout(ctx, statusTimeout)
	defer cancel()
	all := make([]status, len(b.Addrs))
	var group sync.WaitGroup
	for node := range all {
		group.Go(func() { _ = b.call(ctx, node, http.MethodGet, "/v1/status", nil, &all[node]) })
	}
	group.Wait()
	return all
}

// Leader returns a node that considers itself the leader.
func (b *broker) Leader(ctx context.Context) (int, error) {
	for node, s := range b.statuses(ctx) {
		if slices.ContainsFunc(s.Topics, func(t topic) bool {
			return t.Name == b.Topic && len(t.Partitions) > b.probed() && t.Partitions[b.probed()].Leader == s.ID
		}) {
			return node, nil
		}
	}
	return 0, errors.New("the topic has no leader")
}

// ReadReplica implements adapter.ReplicaReading. A follower serves no poll, so the records have only the
// positions that its status gives.
func (b *broker) ReadReplica(ctx context.Context, node int) (log []operation.Record, _ error) {
	var s status
	if err := b.call(ctx, node, http.MethodGet, "/v1/status", nil, &s); err != nil {
		return nil, err
	}
	i := slices.IndexFunc(s.Topics, func(t topic) bool { return t.Name == b.Topic && len(t.Partitions) > b.probed() })
	if i < 0 {
		return nil, errors.New("the node does not know the topic")
	}
	p := s.Topics[i].Partitions[b.probed()]
	if p.State != "serving" {
		return nil, fmt.Errorf("the replica's state is %s", p.State)
	}
	for offset := p.Start; offset < p.End; offset++ {
		at := operation.At(offset)
		at.Incarnation, at.Generation = op.Incarnation(p.Incarnation), p.Generation
		log = append(log, operation.Record{At: at})
	}
	return log, nil
}

// Transfers returns the number of state transfers that the nodes have reported so far, including
// those from before a restart.
func (b *broker) Transfers(ctx context.Context) (total int) {
	all := b.statuses(ctx)
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range all {
		b.transfers[s.process] = max(b.transfers[s.process], s.Transfers)
	}
	for _, n := range b.transfers {
		total += n
	}
	return total
}
