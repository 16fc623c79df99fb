package contract

import (
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
	"purgelab/model/operation"
	"purgelab/model/undecided"
)

// question is something on which a verdict may depend, and which neither the contract nor the history states.
type question struct {
	// name is that of the reason, if the readings have different verdicts.
	name undecided.Name
	// readings are the possible answers, the usual one first. None of them leaves the question open.
	readings []reading
	// spares is the verdict of the first reading that the others cannot change, or Undecided.
	spares verdict.Verdict
	remedy string
}

// reading is a contract and a history with one answer to a question.
type reading struct {
	contract Contract
	history  *History
	// when completes "it passes" and "it fails".
	when string
}

// openQuestion returns the first question that the contract and h leave open, or nil.
func (c *Contract) openQuestion(h *History) *question {
	for _, ask := range []func(*History) *question{c.askText, c.askContract, c.askCommits, c.askDelay, c.askCompaction} {
		if q := ask(h); q != nil {
			return q
		}
	}
	return nil
}

// doubtsPass reports whether some open question can change a pass of h.
func (c *Contract) doubtsPass(h *History) bool {
	q := c.openQuestion(h)
	return q != nil && (q.spares != verdict.Pass || q.readings[0].contract.doubtsPass(q.readings[0].history))
}

// askText asks what the file says. A pass is true of the operations as they were read, so only a failure is in doubt.
func (c *Contract) askText(h *History) *question {
	for n, a := range h.ambiguities {
		if ops := a.Reread(h.Foreign); ops != nil {
			first := *h
			first.ambiguities = h.ambiguities[n+1:]
			second := first
			second.Foreign = ops
			return &question{undecided.AmbiguousFile, []reading{{*c, &first, a.Taken}, {*c, &second, a.Otherwise}}, verdict.Pass, a.Remedy}
		}
	}
	return nil
}

// askContract asks which broker h is from. A history of purgelab's replicas declares any contract but the default.
func (c *Contract) askContract(h *History) *question {
	if !c.Assumed || h.Declared != nil || c.isOfReplicas(h) {
		return nil
	}
	if _, _, err := c.prepare(h); err != nil {
		return nil
	}
	q, numbered := &question{name: undecided.ContractNotStated, remedy: "name the broker's contract with --semantics"}, surveyOf(h.Foreign).positions
	for _, other := range Contracts {
		if numbered && (other.base.Kind == broker.Queue || other.base.Cursors || other.base.Opaque) {
			continue // their brokers do not number messages
		}
		d := c.Declaration()
		d.Semantics = other.Name
		named, err := Declared(d)
		if err == nil {
			_, _, err = named.prepare(h)
		}
		if err == nil {
			q.readings = append(q.readings, reading{named, h, "under " + other.Name})
		}
	}
	return q
}

// isOfReplicas reports whether h has the generations, sessions or incarnations of docs/contract.md, and c is that contract.
func (c *Contract) isOfReplicas(h *History) bool {
	tagged := func(o *operation.Op) bool { return o.Answer.Position != nil && o.Answer.Position.Incarnation != 0 }
	return c.strict && (h.has(tagged) || c.withProtocol(c.base, h, h.Foreign).Protocol)
}

const ifNextOffset = "if a bookmark is the next offset to read"

// askCommits asks which offset a bookmark holds. Iggy and purgelab's replicas define that.
func (c *Contract) askCommits(h *History) *question {
	ambiguous := func(o *operation.Op) bool {
		return (o.F == operation.StoreBookmark || o.F == operation.GetBookmark) && !o.Ask.NextOffset
	}
	if !c.HasCommits() || c.id == operation.Iggy || c.commits(h) != "" || c.isOfReplicas(h) || !h.has(ambiguous) {
		return nil
	}
	last, next := *c, *c
	last.LastReadCommits, next.NextOffsetCommits = true, true
	return &question{
		name:     undecided.CommitsNotStated,
		readings: []reading{{last, h, "if a bookmark is the last offset read"}, {next, h, ifNextOffset}},
		remedy:   "say which with --commits " + LastRead + " or --commits " + NextOffset,
	}
}

// askCompaction asks whether a topic is compacted, if the cleaner could remove one of its records.
func (c *Contract) askCompaction(h *History) *question {
	keys := map[string]int{}
	repeatsKey := func(o *operation.Op) bool {
		keys[o.Ask.Subject] += len(o.Ask.Payloads)
		return o.Ask.Subject != "" && (keys[o.Ask.Subject] > 1 || o.Ask.Tombstone || o.Ask.Transaction != "")
	}
	if c.Uncompacted || c.Limits.PerSubject > 0 || c.allows(retention) || h.Availability.Recorded && !h.recordKeys {
		return nil
	}
	// A history that declares its contract has stated its limits, unless a key or a tombstone suggests otherwise.
	keyed := c.id == operation.Kafka && (h.recordKeys || h.Declared == nil) && h.has(repeatsKey)
	if !keyed && !h.has(func(o *operation.Op) bool { return o.Ask.Tombstone }) {
		return nil
	}
	plain, compacted := *c, *c
	plain.Uncompacted, compacted.Limits.PerSubject = true, 1
	return &question{
		name:     undecided.CompactionNotStated,
		readings: []reading{{plain, h, "if the topic keeps every record"}, {compacted, h, "if it is compacted"}},
		spares:   verdict.Pass,
		remedy:   "say which with --limits per_subject=0 or --limits per_subject=1",
	}
}

// has reports whether h has an operation that selects accepts.
func (h *History) has(selects func(*operation.Op) bool) bool {
	for i := range h.Foreign {
		if selects(&h.Foreign[i]) {
			return true
		}
	}
	return false
}
