package kafka

import (
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"text/template"
	"time"

	"al.essio.dev/pkg/shellescape"

	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/op"
	"purgelab/model/operation"
)

//go:embed program.tmpl
var programText string

//go:embed compaction.tmpl
var compactionText string

// Program implements adapter.Programming with a Java program on kafka-clients.
func (b *broker) Program(r *adapter.Reproducer) (string, error) {
	looksUp := r.HasRequest(func(o *operation.Op) bool { return o.Ask.Which == op.OffsetForTimestamp })
	// The program can neither change the topic's configuration, nor repeat a batch, nor see what the history lacks.
	if b.Settings["retention"] != "" || r.HasRequest(func(o *operation.Op) bool { return o.Ask.DedupID != "" }) || r.Exits || b.everObserved || b.partitions() > 1 {
		return "", nil
	}
	call := func(request adapter.Request) string { return programCall(request, looksUp) }
	t, err := template.New("Repro.java").Funcs(template.FuncMap{"send": call}).Parse(programText + compactionText)
	if err != nil {
		return "", err
	}
	data := struct {
		*adapter.Reproducer
		Topic, Servers, ClusterID, Compression string
		Config                                 map[string]string
		Nodes                                  int
		Tags, Starts                           bool
		// Keyed is set if a step has a tombstone or a transaction, and Committed if it reads with that isolation level.
		Keyed, Committed bool
		// InSync is set if every replica must have all messages while no node is down.
		InSync     bool
		SpareKey   string
		SegmentAge time.Duration
	}{
		Reproducer: r, Topic: b.Topic, Servers: strings.Join(b.Addrs, ","), ClusterID: clusterID, Compression: b.Settings["compression"],
		Config: b.topicConfig(), Nodes: b.Replicas, Tags: b.tagsRecords(), Starts: b.Local && !r.Has(adapter.Manual, adapter.Suspend),
		InSync: r.Has(adapter.CompareKeys, adapter.MakeLeader), SpareKey: adapter.SpareKey, SegmentAge: segmentAge,
	}
	data.Keyed = r.HasRequest(func(o *operation.Op) bool { return o.Ask.Tombstone || o.Ask.Transaction != "" })
	data.Committed = r.Has(adapter.CompareKeys) || r.HasRequest(func(o *operation.Op) bool { return o.Ask.ReadCommitted })
	var source strings.Builder
	if err := t.Execute(&source, data); err != nil {
		return "", err
	}
	servers := "It needs a running broker without the topic, which it creates and deletes. The class path only provides the client library."
	if data.Starts {
		servers = "It starts the Kafka of its class path on new data, with the configuration files below."
	}
	return fmt.Sprintf("Save this as `Repro.java`, and run %s. %s\n\n```java\n%s```\n", programCommands(), servers, &source), nil
}

// programCommands says how to run the program with a release of Kafka, and with the jars in purgelab's cache.
func programCommands() string {
	const withRelease = "`java -cp \"$KAFKA_HOME/libs/*\" Repro.java`"
	jars, fetched, _ := distribution.Cached()
	if !fetched {
		return withRelease
	}
	classPath := shellescape.Quote(filepath.Join(jars, "*"))
	// The report is meant for other people, so it does not name the user.
	if home, err := os.UserHomeDir(); err == nil {
		if rest, ok := strings.CutPrefix(jars, home+string(filepath.Separator)); ok {
			classPath = "~/" + shellescape.Quote(filepath.Join(rest, "*"))
		}
	}
	return fmt.Sprintf("%s, or `java -cp %s Repro.java` with the Kafka that purgelab has fetched", withRelease, classPath)
}

// programCall returns the expression with which the program sends a request. If a step looks up a time,
// each message keeps its recorded timestamp.
func programCall(r adapter.Request, looksUp bool) string {
	switch ask := &r.Ask; r.F {
	case operation.Append:
		key, timestamp := "null", "null"
		if ask.Subject != "" {
			key = fmt.Sprintf("%q", ask.Subject)
		}
		if ask.Timestamp != nil {
			timestamp = fmt.Sprintf("%dL", *ask.Timestamp)
		} else if looksUp && r.Answer.Timestamp != nil {
			timestamp = fmt.Sprintf("%dL", *r.Answer.Timestamp)
		}
		method, arguments := "produce", []string{key, timestamp}
		if ask.Tombstone || ask.Transaction != "" {
			method, arguments = "write", []string{"null", key, fmt.Sprint(ask.Tombstone)}
		}
		if ask.Transaction != "" {
			arguments[0] = fmt.Sprintf("%q", ask.Transaction)
		}
		for _, p := range ask.Payloads {
			arguments = append(arguments, fmt.Sprintf("%q", p))
		}
		return method + "(" + strings.Join(arguments, ", ") + ")"
	case operation.EndTransaction:
		return fmt.Sprintf("endTransaction(%q, %t)", ask.Transaction, *ask.Committed)
	case operation.CreateTopic:
		return "createAgain()"
	case operation.RecreateTopic:
		return "recreate()"
	case operation.Poll:
		if ask.ReadCommitted {
			return fmt.Sprintf("fetchCommitted(%dL, %dL)", ask.At.Offset, *ask.Max)
		}
		return fmt.Sprintf("fetch(%dL, %dL)", ask.At.Offset, *ask.Max)
	case operation.DeleteRecords:
		return fmt.Sprintf("deleteRecords(%dL)", ask.At.Offset)
	case operation.StoreBookmark:
		return fmt.Sprintf("commit(%q, %dL)", ask.Key, ask.At.Offset+1)
	case operation.GetBookmark:
		return fmt.Sprintf("committedLessOne(%q)", ask.Key)
	case operation.DeleteBookmark:
		return fmt.Sprintf("deleteOffset(%q)", ask.Key)
	}
	if r.Ask.ReadCommitted && r.Ask.Which == op.LatestOffset {
		return "lastStableOffset()"
	}
	if r.Ask.Which == op.OffsetForTimestamp {
		return fmt.Sprintf("offset(OffsetSpec.forTimestamp(%dL))", *r.Ask.Timestamp)
	}
	return fmt.Sprintf("offset(OffsetSpec.%s())", r.Ask.Which)
}
