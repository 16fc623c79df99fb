package httpapi

import (
	"cmp"
	"net/http"

	"purgelab/cmd/purgelabd/internal/kafkaapi"
	"purgelab/cmd/purgelabd/internal/server"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// topic describes a topic as this node knows it.
type topic struct {
	Name        string      `json:"name"`
	Design      string      `json:"design"`
	Messages    string      `json:"messages"`
	Bookmarks   string      `json:"bookmarks"`
	CompactOnly bool        `json:"compact_only,omitzero"`
	Partitions  []partition `json:"partitions"`
}

type partition struct {
	Partition   int            `json:"partition"`
	State       string         `json:"state"`
	Error       string         `json:"error,omitzero"`
	Outage      string         `json:"outage,omitzero"` // the current error of an external store
	DiskFull    bool           `json:"disk_full,omitzero"`
	NoRoom      string         `json:"no_room,omitzero"`
	Removal     removal        `json:"removal,omitzero"`
	Leader      int            `json:"leader"`
	Incarnation op.Incarnation `json:"incarnation"`
	Generation  op.Generation  `json:"generation"`
	Start       op.Offset      `json:"start"`
	End         op.Offset      `json:"end"`
	Committed   op.Number      `json:"committed"`
	Applied     op.Number      `json:"applied"`
}

type topicResponse struct {
	outcome
	topic
}

func describe(t server.Topic) topic {
	d := topic{
		Name: t.Name, Design: t.Design.String(), CompactOnly: t.CompactOnly,
		Messages: t.Policy.Messages.String(), Bookmarks: t.Policy.Bookmarks.String(),
	}
	for _, p := range t.Partitions {
		d.Partitions = append(d.Partitions, partition{
			Partition: p.Index, State: p.State, Error: p.Error, Outage: p.Outage, DiskFull: p.DiskFull, Removal: describeRemoval(p.Removal),
			NoRoom: p.NoRoom, Leader: p.Leader, Incarnation: p.Incarnation,
			Generation: p.Generation, Start: p.Start, End: p.End, Committed: p.Committed, Applied: p.Applied,
		})
	}
	return d
}

func describeAll(topics []server.Topic) (all []topic) {
	for _, t := range topics {
		all = append(all, describe(t))
	}
	return all
}

// checkWritable returns an error for the internal topic in which the Kafka API keeps committed
// offsets, which HTTP clients must not change.
func checkWritable(name string) error {
	if name == kafkaapi.OffsetsTopic {
		return refuse(op.PolicyViolation, "only the Kafka API can change the topic %s", name)
	}
	return nil
}

// sync waits until this node knows every topic that was created or deleted before the call.
func (s *Server) sync(c *call) error { return s.config.Broker.Sync(c.ctx) }

func (s *Server) listTopics(c *call) (response, error) {
	err := s.sync(c)
	return struct {
		outcome
		Topics []topic `json:"topics"`
	}{success, describeAll(s.config.Broker.Topics())}, err
}

func (s *Server) getTopic(c *call) (response, error) {
	if err := s.sync(c); err != nil {
		return nil, err
	}
	t, ok := s.config.Broker.Topic(c.PathValue("topic"))
	if !ok {
		return nil, server.ErrUnknownTopic
	}
	return topicResponse{success, describe(t)}, nil
}

func (s *Server) createTopic(c *call) (response, error) {
	config, err := parseTopic(c.PathValue("topic"), c.body, s.config.Policy)
	if err == nil {
		err = cmp.Or(config.Validate(), checkWritable(config.Name))
	}
	if err == nil {
		err = s.sync(c)
	}
	if err != nil {
		return nil, err
	}
	t, err := s.config.Broker.CreateTopic(c.ctx, config)
	r := topicResponse{success, describe(t)}
	r.status = http.StatusCreated
	return r, err
}

func parseTopic(name string, body []byte, policy replica.Policy) (server.TopicConfig, error) {
	config := server.TopicConfig{Name: name, Policy: &policy}
	_, err := decode(body, fields{
		"partitions":   integer(&config.Partitions, 1, server.MaxPartitions),
		"design":       optional(&config.Design, replica.ParseDesign),
		"messages":     text(&policy.Messages, replica.ParseDurability),
		"bookmarks":    text(&policy.Bookmarks, replica.ParseDurability),
		"compact_only": boolean(&config.CompactOnly),
	})
	return config, err
}

func (s *Server) deleteTopic(c *call) (response, error) {
	request, err := s.beginRemoval(c)
	if err != nil {
		return nil, err
	}
	code, err := s.config.Broker.DeleteTopicOnce(c.ctx, c.PathValue("topic"), request.Session, request.Sequence)
	return outcomeOf(code), err
}

// beginRemoval prepares a request that purges or deletes a whole topic. It parses the optional
// session and sequence number that make a retry safe, and refreshes this node's metadata, so that the
// topic's name does not resolve to a deleted topic.
func (s *Server) beginRemoval(c *call) (*op.Request, error) {
	request, allowed := &op.Request{Kind: op.Purge}, fields{}
	addSession(allowed, request)
	_, err := decode(c.body, allowed)
	if err = cmp.Or(err, checkSession(request), checkWritable(c.PathValue("topic"))); err != nil {
		return nil, err
	}
	return request, s.sync(c)
}

func (s *Server) registerPurger(c *call) (response, error) {
	if _, err := decode(c.body, nil); err != nil {
		return nil, err
	}
	session, err := s.config.Broker.RegisterPurger(c.ctx)
	return &reply{outcome: success, Session: session}, err
}

// purgeTopic purges every partition. If some fail, the response has the code of the first.
func (s *Server) purgeTopic(c *call) (response, error) {
	if len(c.body) == 0 {
		return nil, errEmptyPurge
	}
	request, err := s.beginRemoval(c)
	if err != nil {
		return nil, err
	}
	replies, err := s.config.Broker.PurgeTopic(c.ctx, c.PathValue("topic"), request.Session, request.Sequence)
	r := struct {
		outcome
		Partitions []*reply `json:"partitions"`
	}{outcome: success}
	purged := false
	for i := range replies {
		p := s.newReply(request, &replies[i])
		r.Partitions = append(r.Partitions, p)
		if replies[i].Code == op.OK {
			purged = true
		} else if r.Code == success.Code {
			r.outcome = p.outcome
		}
	}
	if purged && r.Code != success.Code {
		r.Effect, r.status = effectPartial, http.StatusConflict
	}
	return r, err
}
