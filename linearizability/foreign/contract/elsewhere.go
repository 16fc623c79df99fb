package contract

import (
	"fmt"
	"slices"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/check"
	"purgelab/model/broker"
	"purgelab/model/op"
	"purgelab/model/operation"
)

// citeForeignAppends completes the violations in which a poll returned a message that nobody appended to its partition.
// The checker sees one partition at a time, but another one, such as the topic before its re-creation, may have that append.
func (h *History) citeForeignAppends(r *check.Result, part, all []operation.Op) {
	for n := range r.Violations {
		v := &r.Violations[n]
		if v.Class != broker.Invented {
			continue
		}
		if origin, payload := foreignAppend(v, part, all); origin != nil {
			where := "partition " + excerpt.Name(h.PartitionName(origin.Partition))
			if life := h.lives[r.Partition]; life != nil && life.Previous != nil && life.Previous.F == operation.DeleteTopic && h.isEarlierCreation(origin, part) {
				where = "the topic before it was deleted"
			} else if h.isEarlierCreation(origin, part) {
				where = "the topic before it was deleted and created again"
			}
			v.Reason = fmt.Sprintf("%s: %s was read here, but it was appended to %s", v.Class, operation.Printable(payload), where)
			at := 0
			for at < len(v.Shown)-1 && v.Shown[at].Call < origin.Call {
				at++
			}
			v.Shown = slices.Insert(v.Shown, at, check.Show(origin))
		}
	}
}

// isEarlierCreation reports whether a partition begins with the deletion of the topic to which o went.
func (h *History) isEarlierCreation(o *operation.Op, part []operation.Op) bool {
	if old, life := h.lives[o.Partition], h.lives[part[0].Partition]; old != nil && life != nil {
		return old.Partition == life.Partition && old.Next != nil && life.Previous != nil && old.Next.Call <= life.Previous.Call
	}
	return h.topicName(o.Partition) == h.topicName(part[0].Partition) &&
		slices.ContainsFunc(part, func(first operation.Op) bool { return first.F == operation.RecreateTopic && o.Call < first.Return })
}

// foreignAppend returns a message in the wrong reply of v that was appended to another partition, with that append. It
// returns nil if there is none.
func foreignAppend(v *check.Violation, part, all []operation.Op) (*operation.Op, op.Payload) {
	wrong := v.Shown[len(v.Shown)-1]
	poll := slices.IndexFunc(part, func(o operation.Op) bool {
		return o.Line == wrong.Line && o.Call == wrong.Call && len(o.Answer.Records) > 0
	})
	if poll < 0 {
		return nil, ""
	}
	appends := map[op.Payload]*operation.Op{}
	for i := range all {
		if o := &all[i]; o.F == operation.Append {
			for _, payload := range o.Ask.Payloads {
				if appends[payload] == nil || o.Partition == part[poll].Partition {
					appends[payload] = o
				}
			}
		}
	}
	for _, record := range part[poll].Answer.Records {
		if o := appends[record.Payload]; o != nil && o.Partition != part[poll].Partition {
			return o, record.Payload
		}
	}
	return nil, ""
}
