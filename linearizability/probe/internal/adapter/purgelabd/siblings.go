package purgelabd

import (
	"context"
	"fmt"
	"net/http"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/operation"
)

// The history records only the topic's last partition. The other partitions get unrecorded appends and
// purges. The checker then detects if these affect the last partition, or if a purge of the topic
// skips it.

const (
	// One in siblingShare appends follows a request to another partition, and one in
	// siblingPurgeShare of those is a purge.
	siblingShare, siblingPurgeShare = 2, 4
	// effectPartial is the effect of a topic's purge that failed on some partitions.
	effectPartial = "partial"
)

// partitions returns the number of the topic's partitions, and probed returns the index of the one
// whose history is recorded.
func (b *broker) partitions() int { return max(b.Settings.Int("partitions"), 1) }
func (b *broker) probed() int     { return b.partitions() - 1 }

func (b *broker) partitionPath(partition int, f string) string {
	return fmt.Sprintf("%s/partitions/%d/%s", b.path, partition, f)
}

// stirSiblings sometimes appends to or purges a partition other than the probed one, and ignores
// the outcome. It uses a connection of its own, because that partition may have another leader.
func (c *client) stirSiblings(ctx context.Context) {
	turn := int(c.appends.Add(1))
	if c.probed() == 0 || turn%siblingShare != 0 {
		return
	}
	turn /= siblingShare
	f, fields := operation.Append, map[string]any{"payloads": []string{"sibling"}}
	if turn%siblingPurgeShare == 0 {
		f, fields = operation.Purge, map[string]any{}
	}
	other := &client{broker: c.broker, http: adapter.NewHTTP(c.Addrs[c.node%len(c.Addrs)], c.TLS)}
	defer func() { other.http.Close() }()
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout/4)
	defer cancel()
	_, _ = other.send(ctx, request{http.MethodPost, c.partitionPath(turn/siblingPurgeShare%c.probed(), f), fields})
}

// purgeTopic purges all partitions of the topic, and returns the result for the partition whose
// history is recorded.
func (c *client) purgeTopic(ctx context.Context) (reply, error) {
	r, err := c.sendOnce(ctx, &c.sessions.purger, request{http.MethodPost, c.path + "/purge", map[string]any{}})
	if err != nil {
		return r, err
	}
	if len(r.Partitions) != c.partitions() {
		return reply{}, &adapter.Violation{
			Class:   adapter.IncompletePurge,
			Promise: "a topic's purge covers every partition",
			Reason:  fmt.Sprintf("%s: the reply lists %d of %d partitions", adapter.IncompletePurge, len(r.Partitions), c.partitions()),
		}
	}
	r.Position = r.Partitions[c.probed()].Position
	return r, nil
}
