package demo

import (
	"cmp"
	"context"
	"embed"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"purgelab/linearizability/check"
	"purgelab/linearizability/cmdline"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/judge"
	"purgelab/linearizability/report"
	"purgelab/linearizability/verdict"
)

//go:embed recordings
var recordingFiles embed.FS

// recording describes a history that was recorded from a real broker, and the violation, if any, that
// checking it must find.
type recording struct {
	file, semantics, name string
	// violation is what the check must find. It is empty for a healthy broker.
	violation judge.Class
}

var recordings = []recording{
	{"kafka-4.4.0.jsonl.zst", "kafka", "Kafka 4.4.0, 3 nodes", ""},
	// After a restart this release replays a purge of one subject as a purge of all.
	{"nats-2.9.17.jsonl.zst", "nats", "NATS 2.9.17, bug 4196", judge.LostAppend},
}

// checkRecordings copies the recorded histories of real brokers into the output directory and checks
// them.
func (d *demo) checkRecordings(ctx context.Context) error {
	for _, r := range recordings {
		begun, file := time.Now(), filepath.Join(d.Out, r.file)
		found, err := r.check(ctx, file)
		if err != nil {
			return err
		}
		v, detail := found.Verdict, found.Reason
		switch {
		case v == verdict.Undecided:
		case found.Class != r.violation:
			v, detail = verdict.Fail, cmp.Or(detail, "the known bug was not found")
		case v == verdict.Fail:
			v, detail = verdict.Pass, "found the known bug: "+detail
		default:
			detail = fmt.Sprintf("%d operations are linearizable, decided by %s", found.Operations, found.Checker)
		}
		c := report.Check{Layer: layerBrokers, Name: r.name, Detail: detail, Seconds: time.Since(begun).Seconds()}
		if found.Verdict != verdict.Pass {
			c.Replay = cmdline.New("check").Args(file).Flag("semantics", r.semantics).String()
		}
		d.add(c, v)
	}
	return nil
}

func (r recording) check(ctx context.Context, file string) (check.Result, error) {
	data, err := recordingFiles.ReadFile("recordings/" + r.file)
	if err != nil {
		return check.Result{}, err
	}
	if err := os.WriteFile(file, data, 0o644); err != nil {
		return check.Result{}, err
	}
	c, err := contract.Find(r.semantics)
	if err != nil {
		return check.Result{}, err
	}
	h, err := contract.Load(foreign.Auto, file)
	if err != nil {
		return check.Result{}, err
	}
	rep, err := c.Judge(ctx, h, contract.Options{})
	if err != nil {
		return check.Result{}, err
	}
	return rep.Partitions[0], nil
}
