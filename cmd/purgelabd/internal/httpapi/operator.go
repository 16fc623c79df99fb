package httpapi

import (
	"maps"
	"math"
	"slices"

	"purgelab/model/op"
)

func (s *Server) seal(c *call) (response, error) {
	topic, partition, ending, err := c.ending(fields{})
	if err != nil {
		return nil, err
	}
	return success, s.config.Broker.SealPartition(c.ctx, topic, partition, ending)
}

type discard struct {
	Node   int    `json:"node"`
	Reason string `json:"reason"`
}

func (s *Server) forceIncarnation(c *call) (response, error) {
	var dryRun bool
	topic, partition, ending, err := c.ending(fields{"dry_run": boolean(&dryRun)})
	if err != nil {
		return nil, err
	}
	force := s.config.Broker.ForceIncarnation
	if dryRun {
		force = s.config.Broker.PreviewForce
	}
	f, err := force(c.ctx, topic, partition, ending)
	var discards []discard
	for _, id := range slices.Sorted(maps.Keys(f.Discards)) {
		discards = append(discards, discard{id, f.Discards[id]})
	}
	return struct {
		outcome
		DryRun      bool           `json:"dry_run,omitzero"`
		Incarnation op.Incarnation `json:"incarnation"`
		FromNode    int            `json:"from_node"`
		LastOp      op.Number      `json:"last_op"`
		Discards    []discard      `json:"discards"`
	}{success, dryRun, f.Incarnation, f.Node, f.LastOp, discards}, err
}

// ending parses an operator's request to end an incarnation (one lifetime of a partition's Raft
// log). The incarnation's number is required, so that a retry cannot end the next one too.
func (c *call) ending(allowed fields) (topic string, partition int, ending op.Incarnation, err error) {
	allowed["incarnation"] = integer(&ending, 1, math.MaxUint32)
	if _, err = decode(c.body, allowed); err != nil {
		return "", 0, 0, err
	}
	if ending == 0 {
		return "", 0, 0, badRequest("this request needs the field incarnation: the one to end")
	}
	topic, partition, err = c.partition()
	return topic, partition, ending, err
}

// rebuild handles a request to rebuild this node's own replica, so it is never redirected to the
// leader.
func (s *Server) rebuild(c *call) (response, error) {
	if _, err := decode(c.body, nil); err != nil {
		return nil, err
	}
	topic, partition, err := c.partition()
	if err != nil {
		return nil, err
	}
	return success, s.config.Broker.RebuildReplica(c.ctx, topic, partition)
}

// elect handles a request to make this node the partition's leader, so it is never redirected.
func (s *Server) elect(c *call) (response, error) {
	if _, err := decode(c.body, nil); err != nil {
		return nil, err
	}
	topic, partition, err := c.partition()
	if err != nil {
		return nil, err
	}
	return success, s.config.Broker.Elect(c.ctx, topic, partition)
}

type leftover struct {
	Name        string         `json:"name"`
	Reason      string         `json:"reason"`
	Topic       string         `json:"topic,omitzero"`
	Partition   *int           `json:"partition,omitzero"`
	Incarnation op.Incarnation `json:"incarnation"`
	Directory   string         `json:"directory,omitzero"`
	Logs        []string       `json:"logs"`
}

func (s *Server) listLeftovers(c *call) (response, error) {
	all, err := s.config.Broker.Leftovers(c.ctx)
	var list []leftover
	for _, l := range all {
		out := leftover{Name: l.Name, Reason: "unknown-partition", Incarnation: l.Incarnation, Directory: l.Directory, Logs: l.Logs}
		if l.Topic != "" {
			out.Reason, out.Topic, out.Partition = "forced", l.Topic, &l.Index
		}
		list = append(list, out)
	}
	return struct {
		outcome
		Leftovers []leftover `json:"leftovers"`
	}{success, list}, err
}

func (s *Server) removeLeftover(c *call) (response, error) {
	if _, err := decode(c.body, nil); err != nil {
		return nil, err
	}
	return success, s.config.Broker.RemoveLeftover(c.ctx, c.PathValue("name"))
}
