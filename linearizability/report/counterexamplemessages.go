package report

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"purgelab/traces/tlc"
)

// messagesRow labels the messages that a replica of a model shows to its readers.
const messagesRow = "messages"

// modelMessages lists the readable messages of a replica, such as "m3 at 0..1". A message has the number of
// the append that wrote it. The parameter stored is a sequence of such numbers, or of segment entries.
func modelMessages(state, stored tlc.Value) string {
	var list []string
	for offset, entry := range stored.Items {
		name, count := entry, 1
		if op, ok := entry.Field("op"); ok {
			name, offset, count = op, intField(entry, "base"), intField(entry, "n")
		}
		switch first, last := max(offset, intField(state, "start")), offset+count-1; {
		case first > last || intField(entry, "op") > intField(state, "applied"):
		case first == last:
			list = append(list, fmt.Sprintf("m%s at %d", name.Plain(), first))
		default:
			list = append(list, fmt.Sprintf("m%s at %d..%d", name.Plain(), first, last))
		}
	}
	return cmp.Or(strings.Join(list, ", "), "none")
}

// segmentsInUse returns the segment entries that a single running replica reads from its disk.
func segmentsInUse(mem, disk tlc.Value) (tlc.Value, bool) {
	gen, running := mem.Field("gen")
	dirs, ofOrdered := disk.Field("dirs")
	for i, dir := range dirs.Items {
		key := strconv.Itoa(i + 1) // TLC prints a function on 1..n as a sequence
		if i < len(dirs.Keys) {
			key = dirs.Keys[i].Text
		}
		if key == gen.Text || len(dirs.Items) == 1 {
			disk = dir
		}
	}
	segs, found := disk.Field("segs")
	if entries, ofResetRecord := segs.Field("es"); ofResetRecord {
		segs = entries
	} else if gone, _ := disk.Field("gone"); !ofOrdered { // Advance lists the ops of its removed segments
		segs.Items = slices.DeleteFunc(slices.Clone(segs.Items), func(entry tlc.Value) bool {
			op, _ := entry.Field("op")
			return slices.ContainsFunc(gone.Items, func(v tlc.Value) bool { return v.Text == op.Text })
		})
	}
	return segs, running && found
}

// intField returns an integer field of a record, or 0 if it has none.
func intField(record tlc.Value, name string) int {
	v, _ := record.Field(name)
	n, _ := strconv.Atoi(v.Text)
	return n
}

// acknowledgedRow labels the messages whose positions clients have been told, in a reply to an append or a poll.
const acknowledgedRow = "acknowledged"

// toldMessages lists a set of such positions.
func toldMessages(told tlc.Value) string {
	var list []string
	for _, m := range told.Items {
		list = append(list, fmt.Sprintf("m%d at %d in generation %d", intField(m, "id"), intField(m, "o"), intField(m, "g")))
	}
	return cmp.Or(strings.Join(list, ", "), "none")
}
