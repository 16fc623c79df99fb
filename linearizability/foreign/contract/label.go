package contract

import (
	"strconv"

	"purgelab/internal/excerpt"
	"purgelab/linearizability/check"
)

// label rewrites the operations that a result cites, so that they show the line numbers, process
// names and times of the input files.
func (h *History) label(r *check.Result) {
	differing := func(text string, number int64) string {
		if text == strconv.FormatInt(number, 10) {
			return ""
		}
		return excerpt.Name(text)
	}
	found := r.Violations
	r.Violations, r.Quoted = nil, nil
	for _, v := range found {
		for i := range v.Shown {
			s := &v.Shown[i]
			reply := h.Availability.ErrorReplies[s.Line]
			if s.File, s.Line = h.Locate(s.Line); s.File == h.Path {
				s.File = ""
			}
			s.ProcessName = differing(h.ProcessName(s.Process), int64(s.Process))
			s.CallTime = differing(h.TimeText(s.Call), s.Call)
			if s.Return > 0 {
				s.ReturnTime = differing(h.TimeText(s.Return), s.Return)
			} else if reply.Time != "" { // the error has left the outcome unknown
				s.Return, s.ReturnTime = reply.Returned, differing(reply.Time, reply.Returned)
			}
		}
		r.Add(v)
	}
	r.Name = differing(h.PartitionName(r.Partition), int64(r.Partition))
}
