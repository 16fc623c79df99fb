package foreign

import (
	"slices"
	"strings"

	"purgelab/model/op"
	"purgelab/model/operation"
)

// A table separates the items of a list by semicolons, and a payload may contain commas. People and
// data-frame libraries write "a,b" and "['a', 'b']" all the same.

// readCommaLists returns the operations of a table with such cells read as lists, if the history shows that
// they are: the payloads stay unique, and fewer polls return one that nobody appended.
func (r *Reader) readCommaLists(ops []operation.Op) []operation.Op {
	split := withCommaLists(ops)
	if split == nil {
		return ops
	}
	before, _ := pollsOfUnknown(ops)
	after, unique := pollsOfUnknown(split)
	if unique && after < before {
		r.notes.commas = "cells with commas or brackets as lists, because their items occur elsewhere as payloads"
		return split
	}
	r.notes.commas = "a cell with commas or brackets as one payload"
	if unique && after == before {
		r.ambiguities = append(r.ambiguities, Ambiguity{
			Taken: "if a cell with commas or brackets is one payload", Otherwise: "if it is a list",
			Remedy: "separate the items of a list by semicolons, or record such payloads as JSON lines", Reread: withCommaLists,
		})
	}
	return ops
}

// withCommaLists returns a copy of ops with such cells read as lists, or nil if there are none.
func withCommaLists(ops []operation.Op) []operation.Op {
	if !slices.ContainsFunc(ops, func(o operation.Op) bool {
		payloads, records := o.Ask.Payloads, o.Answer.Records
		return len(payloads) == 1 && mayBeList(payloads[0]) || len(records) == 1 && mayBeList(records[0].Payload)
	}) {
		return nil
	}
	split := slices.Clone(ops)
	for i := range split {
		splitCommas(&split[i])
	}
	splitOpaqueRecords(split)
	return split
}

func mayBeList(text op.Payload) bool {
	return strings.Contains(string(text), ",") || strings.HasPrefix(string(text), "[")
}

// splitCommas replaces the lists of o, without changing the old ones.
func splitCommas(o *operation.Op) {
	if len(o.Ask.Payloads) == 1 {
		items := commaItems(o.Ask.Payloads[0])
		o.Ask.Payloads = make([]op.Payload, len(items))
		for k, item := range items {
			o.Ask.Payloads[k] = op.Payload(item)
		}
	}
	whole := o.Answer.Records
	if o.Answer.Records = slices.Clone(whole); len(whole) == 1 {
		o.Answer.Records = []operation.Record{}
		for k, item := range commaItems(whole[0].Payload) {
			record := parseRecord(item)
			if k == 0 && whole[0].At != nil {
				record = operation.Record{At: whole[0].At, Payload: op.Payload(item)}
			}
			o.Answer.Records = append(o.Answer.Records, record)
		}
	}
}

// commaItems splits a, b or ['a', 'b'].
func commaItems(cell op.Payload) (items []string) {
	text, quotes := string(cell), ""
	if strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") {
		if text, quotes = strings.TrimSpace(text[1:len(text)-1]), `'"`; text == "" {
			return nil
		}
	}
	for item := range strings.SplitSeq(text, ",") {
		items = append(items, strings.Trim(strings.TrimSpace(item), quotes))
	}
	return items
}

// pollsOfUnknown counts the polls that return a payload which no operation appends, and reports whether
// the appended payloads are unique.
func pollsOfUnknown(ops []operation.Op) (polls int, unique bool) {
	appended, unique := map[op.Payload]bool{}, true
	for i := range ops {
		for _, payload := range ops[i].Ask.Payloads {
			if ops[i].F == operation.Append {
				unique, appended[payload] = unique && !appended[payload], true
			}
		}
	}
	for i := range ops {
		if slices.ContainsFunc(ops[i].Answer.Records, func(r operation.Record) bool { return !appended[r.Payload] }) {
			polls++
		}
	}
	return polls, unique
}
