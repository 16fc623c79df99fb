package httpapi

import (
	"bytes"
	"fmt"
	"net/http"
	"net/url"
	"strconv"

	"purgelab/cmd/purgelabd/internal/listen"
	"purgelab/impl/replica"
	"purgelab/model/op"
)

// recordOverhead is the memory that a decoded message needs besides its bytes.
const recordOverhead = 48

// reply is the JSON response to a partition operation, such as an append, a poll or a purge.
type reply struct {
	outcome
	Leader    string        `json:"leader,omitzero"` // the address in a redirect
	Session   op.Session    `json:"session,omitzero"`
	Found     *bool         `json:"found,omitzero"`
	Position  string        `json:"position,omitzero"`
	Timestamp *op.Timestamp `json:"timestamp,omitzero"`
	Start     *op.Offset    `json:"start,omitzero"`
	End       *op.Offset    `json:"end,omitzero"`
	Count     uint32        `json:"count,omitzero"` // number of records of a poll with the code "gone"
	Records   *records      `json:"records,omitzero"`
	Next      string        `json:"next,omitzero"` // the place after the records
}

// operate runs one operation, such as an append, a poll or a purge, on one partition.
func (s *Server) operate(c *call) (response, error) {
	kind, err := op.ParseKind(c.PathValue("operation"))
	if err != nil || kind > op.Purge {
		var names []op.Kind
		for k := op.Register; k <= op.Purge; k++ {
			names = append(names, k)
		}
		return nil, badRequest("unknown operation %s; expected one of %v", quote(c.PathValue("operation")), names).withStatus(http.StatusNotFound)
	}
	// Reserve memory for one copy of the payloads. Each is a JSON string, so the quotes bound their number.
	if len(c.body) > listen.FreeBytes {
		if err := c.lease.Grow(len(c.body) + bytes.Count(c.body, []byte{'"'})/2*recordOverhead); err != nil {
			return nil, err
		}
	}
	request, err := parseRequest(kind, c.body)
	if err != nil {
		return nil, err
	}
	c.body = nil // the log entry takes its place in the lease
	topic, partition, err := c.partition()
	if err == nil && request.Mutates() {
		err = checkWritable(topic)
	}
	if err != nil {
		return nil, err
	}
	run := s.do
	switch kind {
	case op.Poll:
		run = s.poll
	case op.Append:
		run = s.append
	}
	answer, err := run(c, topic, partition, &request.Request)
	if err != nil {
		return nil, err
	}
	r := s.newReply(&request.Request, &answer.Reply)
	request.explain(&answer.Reply, &r.outcome)
	if answer.Reply.Code == op.NotLeader {
		s.redirect(c, r, answer.Leader)
	}
	return r, nil
}

func (c *call) partition() (topic string, partition int, err error) {
	n, err := strconv.ParseUint(c.PathValue("partition"), 10, 31)
	if err != nil {
		return "", 0, badRequest("expected a partition number, got %s", quote(c.PathValue("partition")))
	}
	return c.PathValue("topic"), int(n), nil
}

func (s *Server) do(c *call, topic string, partition int, request *op.Request) (replica.Answer, error) {
	answer, err := s.config.Broker.Do(c.ctx, topic, partition, request)
	if err != nil && !request.Mutates() {
		err = refuse(op.Transient, "the read got no answer: %v", err)
	}
	return answer, err
}

// redirect adds the leader's address to a follower's refusal, if this node knows that address.
func (s *Server) redirect(c *call, r *reply, leader int) {
	for _, n := range s.config.Broker.Nodes() {
		if n.ID != leader || n.HTTPAddr == "" {
			continue
		}
		location := url.URL{Scheme: "http", Host: n.HTTPAddr, Path: c.URL.Path}
		if c.TLS != nil {
			location.Scheme = "https"
		}
		r.Leader, r.status, r.header = n.HTTPAddr, http.StatusTemporaryRedirect, http.Header{"Location": {location.String()}}
		r.Message += "; follow the redirect (curl -L)"
	}
}

// newReply converts a replica's reply to the JSON response. It includes only the fields that
// docs/contract.md defines for this kind of request and this result code.
func (s *Server) newReply(request *op.Request, from *op.Reply) *reply {
	r := &reply{outcome: outcomeOf(from.Code)}
	switch from.Code {
	case op.OK:
	case op.Gone:
		r.Position, r.Count = from.Position.String(), from.Count
		return r
	case op.OffsetOutOfRange, op.InvalidOffset, op.StaleGeneration, op.StaleIncarnation, op.Mismatch:
		r.Position, r.Start, r.End = from.Position.String(), &from.Start, &from.End
		return r
	case op.PolicyViolation:
		if request.Kind == op.StoreBookmark || request.Kind == op.Poll {
			r.Message = fmt.Sprintf("the partition has reached its limit of %d bookmarks; delete some before you use a new key", replica.MaxBookmarks)
		}
		return r
	default:
		return r
	}
	switch request.Kind {
	case op.Register:
		r.Session = from.Session
	case op.Append:
		r.Position, r.Timestamp = from.Position.String(), &from.Timestamp
	case op.Poll:
		next := from.Position
		next.Offset += op.Offset(len(from.Records))
		r.Records = &records{from.Position, from.Records}
		r.Position, r.Next = from.Position.String(), s.place(next)
		if len(from.Records) == 0 {
			r.Position = r.Next
		}
	case op.GetBookmark:
		r.Found = &from.Found
		if from.Found {
			r.Position = from.Position.String()
		}
	case op.ListOffsets:
		r.Found = &from.Found
		if from.Found {
			r.Position = s.place(from.Position)
		}
		if from.Found && request.Which == op.OffsetForTimestamp {
			r.Timestamp = &from.Timestamp
		}
	case op.DeleteRecords:
		r.Position = s.place(from.Position)
	case op.Purge:
		r.Position = from.Position.String() // names the new generation, which has no bookmarks
		if from.Position.Generation == 0 {  // the design advance only moves the start
			r.Position = s.place(from.Position)
		}
	}
	return r
}
