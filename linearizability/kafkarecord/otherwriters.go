package kafkarecord

import (
	"slices"
	"strconv"
	"time"
)

// A client may read records that no recorded request has sent. Package foreign decides whether those are another
// writer's, or the broker's invention. This file adds to a Fetch what only the recorder can see of their origin.

// appendProducers adds the session of each run of records, unless all are anonymous.
func appendProducers(f fields, records []record) fields {
	var runs []byte
	last := int64(anonymous)
	for i := range records {
		if r := &records[i]; r.session != last {
			runs = append(strconv.AppendInt(append(runs, '['), r.offset, 10), ',')
			runs = append(strconv.AppendInt(runs, r.session, 10), "],"...)
			last = r.session
		}
	}
	if runs == nil {
		return f
	}
	runs[len(runs)-1] = ']'
	return append(append(f.key("producers"), '['), runs...)
}

// isRenewed reports whether the records of a reply cannot be those of a deleted topic: the log is shorter than that one
// was, or they are all dated after the deletion. The end is -1 if the reply has none.
func (p *partition) isRenewed(records []record, end int64) bool {
	if p.topic.goneAt == 0 {
		return false
	}
	now := time.Now().UnixMilli()
	mayBeOld := func(r record) bool { return r.timestamp < p.topic.goneMillis || r.timestamp > now }
	return 0 <= end && end < p.deletedEnd || !slices.ContainsFunc(records, mayBeOld)
}
