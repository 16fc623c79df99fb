package contract

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"purgelab/model/broker"
)

// optionalParts are the fields and events that a history may omit. A field that has several uses is followed by one of them.
var optionalParts = []string{
	"position of append", "position of removal", "position of get-bookmark", "position of records", "position of poll", "records", "max",
	"found", "count", "start", "session", "error_reply", "return of info", "topic", "settled", "fault-free", "fence", "kill",
}

// style is one way to record a history.
type style struct {
	omits []string
	table bool
	// failures records every error as fail. Otherwise one of Kafka's errors stands for itself.
	failures bool
	// kafka selects Kafka's names for requests, and errors indexes the ways to write its errors.
	kafka  bool
	errors int
	// wholeBatches records what a Fetch has on the wire.
	wholeBatches bool
}

func (s style) has(part string) bool { return !slices.Contains(s.omits, part) }

// randomStyle omits none of the optional parts if complete is set.
func randomStyle(c Contract, r *rand.Rand, complete bool) style {
	s := style{table: r.IntN(2) == 0, failures: r.IntN(2) == 0}
	if c.Name == "kafka" {
		s.kafka, s.errors, s.wholeBatches = r.IntN(2) == 0, r.IntN(4), r.IntN(2) == 0
	}
	share := r.Float64()
	for _, part := range optionalParts {
		if !complete && r.Float64() < share && (part != "records" || r.IntN(4) == 0) {
			s.omits = append(s.omits, part)
		}
	}
	return s
}

var (
	kafkaNames = map[string]string{
		"append": "Produce", "poll": "Fetch", "delete-records": "DeleteRecords", "store-bookmark": "OffsetCommit", "get-bookmark": "OffsetFetch",
		"delete-topic": "DeleteTopics", "create-topic": "CreateTopics",
	}
	kafkaErrorForms = map[string][3]any{
		"":                           {"NONE", 0, "none"},
		"offset-out-of-range":        {"OFFSET_OUT_OF_RANGE", 1, "OffsetOutOfRangeException"},
		"UNKNOWN_SERVER_ERROR":       {"UNKNOWN_SERVER_ERROR", -1, "org.apache.kafka.common.errors.UnknownServerException"},
		"NOT_LEADER_OR_FOLLOWER":     {"NOT_LEADER_OR_FOLLOWER", 6, "NotLeaderOrFollowerException"},
		"UNKNOWN_TOPIC_OR_PARTITION": {"UNKNOWN_TOPIC_OR_PARTITION", 3, "UnknownTopicOrPartitionException"},
		"PRODUCER_FENCED":            {"PRODUCER_FENCED", 90, "ProducerFencedException"},
	}
)

// row is an exchange in a style. Its outcome is "" for an event of the test, and its end is 0 if that is not recorded.
type row struct {
	exchange
	outcome string
}

// record writes a history in the style.
func (s style) record(c Contract, history []exchange) string {
	lastFault := -1
	for n, x := range history {
		if x.f == "kill" {
			lastFault = n
		}
	}
	var rows []row
	for n, x := range history {
		switch {
		case x.process != "nemesis":
			rows = append(rows, s.rowsOf(c, x, history[:n])...)
		case s.has(x.f) && (s.has("kill") || n > lastFault || x.f == "fence"): // a history must not deny a fault that it omits
			rows = append(rows, row{exchange: x})
		}
	}
	if s.table {
		return s.asTable(rows)
	}
	return s.asLines(rows)
}

func (s style) rowsOf(c Contract, x exchange, earlier []exchange) []row {
	x.ask, x.reply = maps.Collect(maps.All(x.ask)), maps.Clone(x.reply)
	use := "position of removal"
	if x.f == "append" || x.f == "get-bookmark" {
		use = "position of " + x.f
	}
	for part, names := range map[string]string{use: "position", "max": "max", "found": "found", "count": "count", "start": "start end", "session": "session sequence"} {
		for name := range strings.FieldsSeq(names) {
			if !s.has(part) {
				delete(x.ask, name)
				delete(x.reply, name)
			}
		}
	}
	if x.records != nil && s.has("records") {
		s.addRecords(c, &x, earlier)
	}
	if s.kafka {
		s.useKafkaNames(&x)
	}
	r := row{x, "ok"}
	switch {
	case x.timedOut:
		if r.outcome = "info"; !s.has("return of info") {
			r.process, r.end = fmt.Sprint("lost", x.call), 0
		}
	case x.text != "" && !s.has("error_reply"):
		r.outcome = "fail"
	case x.text != "" && s.errors == 0:
		r.outcome, x.reply["error_reply"] = map[bool]string{true: "fail", false: "info"}[s.failures], x.text
	case s.errors > 0:
		if x.reply["code"] = kafkaErrorForms[x.text+x.refusal][s.errors-1]; x.text != "" && s.failures {
			r.outcome = "fail"
		}
	case x.refusal != "":
		x.reply["code"] = x.refusal
	}
	if s.kafka && x.f == "recreate-topic" {
		created := r
		r.f, r.end, created.f, created.call = "DeleteTopics", r.call+1, "CreateTopics", r.call+2
		return []row{r, created}
	}
	return []row{r}
}

func (s style) addRecords(c Contract, x *exchange, earlier []exchange) {
	records := x.records
	if s.wholeBatches && x.ask["strategy"] == "offset" && len(records) > 0 && (s.has("position of records") || s.has("position of poll") || s.has("position of append")) {
		for _, e := range earlier {
			payloads, _ := e.ask["payloads"].([]string)
			for k := slices.Index(payloads, records[0].payload) - 1; k >= 0 && !e.timedOut; k-- {
				records = slices.Insert(slices.Clone(records), 0, stored{payload: payloads[k], at: records[0].at - 1})
			}
		}
	}
	list := []any{}
	for _, m := range records {
		switch {
		case c.base.Kind == broker.Queue || !s.has("position of records"):
			list = append(list, m.payload)
		case s.table:
			list = append(list, fmt.Sprintf("%d=%s", m.at, m.payload))
		default:
			list = append(list, map[string]any{"p": m.payload, "at": m.at})
		}
	}
	if x.reply["records"] = list; len(records) > 0 && c.base.Kind != broker.Queue && s.has("position of poll") {
		x.reply["position"] = records[0].at
	}
}

func (s style) useKafkaNames(x *exchange) {
	switch x.f {
	case "purge":
		x.f, x.ask["at"] = "delete-records", -1
	case "poll":
		delete(x.ask, "reset")
		if x.ask["strategy"] != "first" {
			delete(x.ask, "strategy")
		}
	case "store-bookmark":
		x.ask["at"] = x.ask["at"].(int) + 1
	case "get-bookmark":
		if at, ok := x.reply["position"].(int); ok {
			x.reply["position"] = at + 1
		} else if s.has("position of get-bookmark") {
			x.reply["position"] = -1
		}
	}
	x.f = cmp.Or(kafkaNames[x.f], x.f)
}

// asCell turns a printed value into the text of a cell.
var asCell = strings.NewReplacer("[", "", "]", "", " ", ";", "<nil>", "")

func (s style) asTable(rows []row) string {
	var cells []map[string]any
	columns := map[string]any{}
	for _, r := range rows {
		row := map[string]any{"process": r.process, "f": r.f, "call": r.call, "return": r.end, "outcome": r.outcome}
		if r.end == 0 {
			row["return"] = ""
		}
		if s.has("topic") && r.outcome != "" {
			row["topic"] = "orders"
		}
		if r.partition != 0 {
			row["partition"] = r.partition
		}
		maps.Copy(row, r.ask)
		maps.Copy(row, r.reply)
		maps.Copy(columns, row)
		cells = append(cells, row)
	}
	header := slices.Sorted(maps.Keys(columns))
	lines := []string{strings.Join(header, ",")}
	for _, row := range cells {
		var texts []string
		for _, name := range header {
			texts = append(texts, asCell.Replace(fmt.Sprint(row[name])))
		}
		lines = append(lines, strings.Join(texts, ","))
	}
	return strings.Join(lines, "\n") + "\n"
}

func (s style) asLines(rows []row) string {
	var text strings.Builder
	write := func(r row, kind string, time int, value map[string]any) {
		event := map[string]any{"process": r.process, "type": kind, "f": r.f, "time": time, "value": value}
		if s.has("topic") && r.outcome != "" {
			event["topic"] = "orders"
		}
		if r.partition != 0 {
			event["partition"] = r.partition
		}
		_ = json.NewEncoder(&text).Encode(event) // these values can be encoded
	}
	for _, r := range rows {
		if r.outcome == "" {
			write(r, "info", r.call, nil)
			continue
		}
		write(r, "invoke", r.call, r.ask)
		if r.end != 0 {
			write(r, r.outcome, r.end, r.reply)
		}
	}
	return text.String()
}
