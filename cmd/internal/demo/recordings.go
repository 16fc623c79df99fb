package demo

import (
	"cmp"
	"context"
	"embed"
	"fmt"
	"path/filepath"
	"time"

	"purgelab/internal/cmdline"
	"purgelab/internal/output"
	"purgelab/linearizability/foreign"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/report"
	"purgelab/linearizability/verdict"
	"purgelab/model/broker"
)

//go:embed recordings
var recordingFiles embed.FS

// recording describes a history that was recorded from a real broker, and the violation, if any, that
// checking it must find.
type recording struct {
	file, semantics, name string
	// violation is what the check must find, and bug describes its cause. Both are empty for a healthy broker.
	violation broker.Class
	bug       string
}

var recordings = []recording{
	{"kafka-4.4.0.jsonl.zst", "kafka", "Kafka 4.4.0, 3 nodes", "", ""},
	{"nats-2.9.17.jsonl.zst", "nats", "NATS 2.9.17, bug 4196", broker.LostAppend, "a restart replays the purge of one subject as a purge of all"},
}

// checkRecordings copies the recorded histories of real brokers into the output directory and checks
// them.
func (d *demo) checkRecordings(ctx context.Context) error {
	for _, r := range recordings {
		begun, file := time.Now(), filepath.Join(d.Out, r.file)
		checked, err := r.check(ctx, file)
		if err != nil {
			return err
		}
		found := checked.Partitions[0]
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
		if found.Verdict == verdict.Fail {
			d.realBugs = append(d.realBugs, r.section(checked, c.Replay, v == verdict.Pass))
		}
		d.add(c, v)
	}
	return nil
}

// section explains the violation in a recording. known is set if it is the one that the demo expects.
func (r recording) section(checked *contract.Report, replay string, known bool) report.Run {
	s := report.Checked(checked.History, checked.Partitions, report.Order)
	s.Name, s.Verdict, s.Replay = r.name, report.Fail, replay
	if known {
		s.Name, s.Verdict = "A real bug: "+r.bug+" ("+r.name+")", report.Listed
	}
	return s
}

func (r recording) check(ctx context.Context, file string) (*contract.Report, error) {
	data, err := recordingFiles.ReadFile("recordings/" + r.file)
	if err != nil {
		return nil, err
	}
	if err := output.Stream(file, output.CopyOf("the demo's recording", data), output.Bytes(data)); err != nil {
		return nil, err
	}
	c, err := contract.Find(r.semantics)
	if err != nil {
		return nil, err
	}
	h, err := contract.Load(foreign.Auto, file)
	if err != nil {
		return nil, err
	}
	return c.Judge(ctx, h, contract.Options{})
}
