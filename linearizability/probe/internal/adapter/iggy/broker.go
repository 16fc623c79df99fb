// Package iggy probes Apache Iggy through its HTTP API.
package iggy

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// Target probes Apache Iggy.
var Target = adapter.Target{
	Name: "iggy", Nodes: []int{1, 3}, Settings: settings, Check: check, Search: search,
	Launch: launch, Open: open, Pool: newPool,
}

// backupLag is generous for the time in which a backup shows a write. It hears of a commit up to half a second late.
const backupLag = 2 * time.Second

// broker is the probe's handle on an Iggy server, where it owns a stream with one topic of the same
// name. It does not implement adapter.Fencing, so a request that timed out stays pending for the
// rest of the history. The reason is that Iggy may apply a committed purge at any later time, even
// after a restart, and no reply shows when.
type broker struct {
	adapter.Config
	*session
	// primary is the node that accepted the partition's latest write. If that falls silent, it is the next
	// node, and guessed is set.
	primary atomic.Int32
	guessed atomic.Bool
	// filled is set if an append has been acknowledged since the latest purge.
	filled atomic.Bool
	// segments is nil unless the probe uses DeleteSegments.
	segments *segments
	// options are those of the topic. They depend on the server's version.
	options map[string]string
}

// session holds what the clients of one server share, such as the access token: a login is slow by design.
type session struct {
	shared  bool // by many topics
	markers markers

	mu    sync.Mutex
	token string
	// refused is set if a node has answered with 401 since the token was last checked.
	refused atomic.Bool
}

func newSession(shared bool) *session {
	return &session{shared: shared, markers: markers{turn: make(chan struct{}, 1)}}
}

func open(config adapter.Config) (adapter.Broker, error) { return newSession(false).open(config) }

// newPool implements Target.Pool.
func newPool() (open func(adapter.Config) (adapter.Broker, error), release func()) {
	return newSession(true).open, func() {}
}

func (s *session) open(config adapter.Config) (adapter.Broker, error) {
	if config.Login.User == "" && config.Login.Token == "" {
		return nil, errors.New("the target iggy needs a login: set PURGELAB_USER and PURGELAB_PASSWORD, or a personal access token in PURGELAB_TOKEN")
	}
	return &broker{Config: config, session: s}, nil
}

func (b *broker) Connect(ctx context.Context, _ int) (adapter.Client, error) { return b.connect(ctx) }

// connect returns a client, after logging in unless the last access token is still valid. A restart of a
// single server invalidates the token. In a cluster, connect checks it only after a refusal: the check waits for the
// metadata's election, so after a restart no request would be as early as those of a real client.
func (b *broker) connect(ctx context.Context) (*client, error) {
	c := &client{broker: b, topic: topicPath(b.Topic, b.Topic)}
	for _, addr := range b.Addrs {
		node := adapter.NewHTTP(addr, b.TLS)
		if len(b.Addrs) > 1 { // a single address may be that of a backup
			node.Client.Transport = unforwarded{node.Client.Transport.(*http.Transport)}
		}
		c.nodes = append(c.nodes, node)
	}
	b.mu.Lock()
	c.bearer = b.token
	b.mu.Unlock()
	var err error
	checks := len(b.Addrs) == 1 || b.refused.Load()
	if c.bearer != "" && checks {
		err = c.call(ctx, http.MethodGet, c.topic, nil, nil)
	}
	if c.bearer == "" || adapter.Status(err) == http.StatusUnauthorized {
		err = b.login(ctx, c)
	}
	if err != nil && adapter.Status(err) != http.StatusNotFound {
		c.Close()
		return nil, err
	}
	if checks {
		b.refused.Store(false)
	}
	return c, nil
}

// login replaces the client's token, with that of another client if one has logged in meanwhile.
func (b *broker) login(ctx context.Context, c *client) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.token != c.bearer {
		c.bearer = b.token
		return nil
	}
	c.bearer = ""
	path, request := "/users/login", map[string]string{"username": b.Login.User, "password": b.Login.Password}
	if b.Login.Token != "" {
		path, request = "/personal-access-tokens/login", map[string]string{"token": b.Login.Token}
	}
	var identity struct {
		AccessToken struct{ Token string } `json:"access_token"`
	}
	if err := c.call(ctx, http.MethodPost, path, request, &identity); err != nil {
		return fmt.Errorf("login: %w", err)
	}
	b.token, c.bearer = identity.AccessToken.Token, identity.AccessToken.Token
	return nil
}

func (b *broker) Create(ctx context.Context) (adapter.Profile, error) {
	c, err := b.connect(ctx)
	if err != nil {
		return adapter.Profile{}, err
	}
	defer c.Close()
	p, err := c.createStream(ctx)
	if err == nil {
		err = c.awaitCreation(ctx)
	}
	return p, err
}

// awaitCreation waits until a new topic serves requests. A single server that is otherwise idle needs no wait.
func (c *client) awaitCreation(ctx context.Context) error {
	if !c.shared && len(c.nodes) == 1 {
		return nil
	}
	defer c.guessFirstPrimary(ctx)
	return c.awaitTopic(ctx)
}

// recreate deletes the topic and creates it again.
func (c *client) recreate(ctx context.Context) error {
	if s := c.segments; s != nil {
		defer s.restart()()
	}
	c.renewSession(ctx)
	if err := c.call(ctx, http.MethodDelete, c.topic, nil, nil); err != nil && adapter.Status(err) != http.StatusNotFound {
		return err
	}
	c.filled.Store(false)
	if err := c.createTopic(ctx); err != nil {
		return err
	}
	return c.awaitCreation(ctx)
}

// createStream creates the stream and its topic, with the options that the server's version has.
func (c *client) createStream(ctx context.Context) (adapter.Profile, error) {
	b := c.broker
	p := adapter.Profile{Semantics: "iggy", Features: []operation.Feature{
		operation.FeaturePollOffset, operation.FeaturePollFirst, operation.FeaturePollLast, operation.FeaturePollNext, operation.FeatureAutoCommit,
		operation.FeatureBookmarks, operation.FeatureDeleteBookmark, operation.FeaturePurge, operation.FeaturePollTimestamp, operation.FeatureCount,
	}, ManyTopics: true}
	if len(b.Addrs) > 1 {
		p.ReplicaLag = backupLag
		if len(b.Addrs) == b.Replicas {
			p.Features = append(p.Features, adapter.ReplicaReads)
		}
		if b.Faults { // a poll does not show whether its node is still the primary
			p.Allow = []string{"stale-reads"}
		}
	}
	var stats struct {
		Version string `json:"iggy_server_version"`
	}
	_ = c.call(ctx, http.MethodGet, "/stats", nil, &stats) // the user may lack the permission
	p.Version = strings.TrimSpace("Iggy " + stats.Version)
	if err := c.create(ctx, "/streams", map[string]any{"name": b.Topic}); err != nil {
		return p, fmt.Errorf("creating the stream: %w", err)
	}
	if b.Settings[removal.Name] != "" {
		consumerSegmentProfile(&p)
		b.segments = &segments{consumers: true}
	}
	b.options = b.edgeTopicOptions()
	err := c.createTopic(ctx)
	if adapter.Status(err) == http.StatusBadRequest { // since 0.9.0 the server refuses enforce_fsync
		err = c.createWithPolicies(ctx, &p)
	}
	if b.RecreatesTopic() && b.segments == nil {
		p.Features = append(p.Features, operation.FeatureRecreateTopic)
	}
	if b.Offers(adapter.Snapshot) {
		p.Features = append(p.Features, adapter.Snapshot)
	}
	return p, err
}

// createWithPolicies creates the topic on Iggy 0.9.0 or newer, and limits the profile if that server has no purge.
func (c *client) createWithPolicies(ctx context.Context, p *adapter.Profile) error {
	if c.segments == nil || !c.segments.consumers {
		// If the purge route exists, it answers a GET with 405.
		switch err := c.call(ctx, http.MethodGet, c.topic+"/purge", nil, nil); adapter.Status(err) {
		case http.StatusMethodNotAllowed:
		case http.StatusNotFound:
			segmentProfile(p)
			c.segments = new(segments)
		default:
			return errors.Join(errors.New("cannot tell whether the server has a purge"), err)
		}
	}
	// After a crash, a single replica continues above the offsets that it had reserved (offset_reservation_lease).
	if c.Replicas == 1 && (c.Crashes || c.Power || c.Stops && !c.Local) {
		p.Allow = append(p.Allow, "holes")
	}
	c.options = c.topicOptions()
	return c.createTopic(ctx)
}

func (b *broker) Delete(ctx context.Context) error {
	c, err := b.connect(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.call(ctx, http.MethodDelete, "/streams/"+b.Topic, nil, nil); adapter.Status(err) != http.StatusNotFound {
		return err
	}
	return nil
}
