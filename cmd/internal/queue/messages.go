package queue

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"purgelab/impl/transfer"
	"purgelab/linearizability/run"
	"purgelab/linearizability/run/faults"
	"purgelab/linearizability/run/search"
	"purgelab/linearizability/verdict"
	"purgelab/linearizability/workload"
)

// version is the format version of a queue's messages and of its resources on the NATS server.
const version = 1

// Size limits for a distributed sweep: the number of seeds that a worker receives in one task, and
// the bytes of the input that all tasks share (the job).
const (
	maxTaskSeeds = 100
	maxJobBytes  = 256 << 20
)

// header begins every queue message. Its fields keep their meaning in all format versions.
type header struct {
	Version int    `json:"version"`
	Build   string `json:"build"`
	// Sweep is random for each start of a coordinator. It also names the job's object.
	Sweep string `json:"sweep"`
}

// validID matches the random IDs, made by rand.Text, that name sweeps and the objects in the NATS
// object store.
var validID = regexp.MustCompile(`^[A-Z2-7]{26,64}$`)

// job holds the data that all tasks of a sweep share, such as the run settings.
type job struct {
	header
	Settings run.Settings `json:"settings"`
	Checker  string       `json:"checker,omitempty"`
	// Plan and Script are the contents of the files that Settings names.
	Plan   string `json:"plan,omitempty"`
	Script string `json:"script,omitempty"`
	// Round is set in a search, each of whose rounds is a sweep of its own for the workers.
	Round *search.Round `json:"round,omitempty"`
	// Traces, if not empty, asks for trace validation; see Fingerprint.
	Traces string `json:"traces,omitempty"`
	// SpecFlag is the coordinator's --spec argument. A worker only repeats it in replay commands.
	SpecFlag string `json:"specFlag,omitempty"`
}

// task asks a worker to run some seeds.
type task struct {
	header
	Number int      `json:"number"`
	Seeds  []uint64 `json:"seeds"` // ascending
}

// result is a worker's reply after it has run a batch of seeds (a task) for a distributed sweep. It
// holds one outcome per seed, or an error that stops the sweep.
type result struct {
	header
	Number   int            `json:"number"`
	Outcomes []*run.Outcome `json:"outcomes,omitempty"`
	// Archive names the object with the directories of the runs that did not pass.
	Archive string `json:"archive,omitempty"`
	Error   string `json:"error,omitempty"`
}

// failedResult returns the result that stops a sweep, because a task has failed on this machine.
func failedResult(h header, number int, cause error) *result {
	host, _ := os.Hostname()
	return &result{header: h, Number: number, Error: fmt.Sprintf("on %s: %.4000s", host, cause)}
}

// failure returns the error with which the coordinator stops for a result that has an Error.
func (r *result) failure() error { return finalError{fmt.Errorf("worker %s", r.Error)} }

type message interface{ head() *header }

func (h *header) head() *header { return h }

// decode parses a queue message. It returns ErrRefused if the message has a newer format version or
// comes from another build of purgelab.
func decode(data []byte, m message, build string) error {
	// Unmarshal decodes the header even if other fields have a different type in the sender's version.
	err := json.Unmarshal(data, m)
	switch h := m.head(); {
	case h.Version > version:
		return refusal("message version %d is unsupported; this program supports version %d", h.Version, version)
	case err != nil:
		return err
	case h.Version < 1 || !validID.MatchString(h.Sweep):
		return errors.New("the message has no version or no sweep ID")
	case h.Build != build:
		return refusal("the message is from build %.40q, but this program is build %q; run the same executable everywhere", h.Build, build)
	}
	return nil
}

func encodeJob(h header, w *run.Sweep, traces string) ([]byte, error) {
	s := &w.Settings
	var plan, script bytes.Buffer
	if s.Plan != nil {
		if err := s.Plan.Write(&plan); err != nil {
			return nil, err
		}
	}
	if s.Script != nil {
		if err := s.Script.Write(&script); err != nil {
			return nil, err
		}
	}
	j := job{header: h, Settings: *s, Checker: s.Checker, Plan: plan.String(), Script: script.String(), Round: w.Round, Traces: traces}
	if w.Traces != nil {
		j.SpecFlag = w.Traces.SpecFlag
	}
	data, err := json.Marshal(j)
	if len(data) > maxJobBytes {
		return nil, refusal("the fault plan and the workload take %d bytes, but a queue carries at most %d", len(data), maxJobBytes)
	}
	return data, err
}

// settings returns the validated run settings of a job. A fault plan or workload that they name must
// be contained in the job, so a job can never make a worker open a file.
func (j *job) settings() (s run.Settings, err error) {
	s = j.Settings
	s.Checker = j.Checker
	if j.Plan != "" {
		if s.Plan, err = faults.Parse(s.Faults, strings.NewReader(j.Plan), cmp.Or(s.Replicas, 3)); err != nil {
			return s, err
		}
	} else if s.Faults != "" && !slices.Contains(faults.Classes, faults.Class(s.Faults)) {
		return s, fmt.Errorf("the job names the fault plan %.100q but does not contain it", s.Faults)
	}
	if j.Script != "" {
		if s.Script, err = workload.Parse(s.Workload, strings.NewReader(j.Script)); err != nil {
			return s, err
		}
	} else if s.Workload != "" {
		return s, fmt.Errorf("the job names the workload %.100q but does not contain it", s.Workload)
	}
	err = s.Complete()
	return s, err
}

func (t *task) check() error {
	if len(t.Seeds) < 1 || len(t.Seeds) > maxTaskSeeds {
		return fmt.Errorf("the task has %d seeds, expected 1 to %d", len(t.Seeds), maxTaskSeeds)
	}
	return nil
}

// check validates a worker's result against the seeds of its task, and returns the seeds whose runs
// did not pass.
func (r *result) check(seeds []uint64) (failed []uint64, err error) {
	if len(r.Outcomes) != len(seeds) {
		return nil, fmt.Errorf("%d outcomes for %d seeds", len(r.Outcomes), len(seeds))
	}
	for i, o := range r.Outcomes {
		if o == nil || o.Seed != seeds[i] {
			return nil, fmt.Errorf("the outcome of seed %d is missing", seeds[i])
		}
		if !possible(o) {
			return nil, fmt.Errorf("seed %d has impossible counters", o.Seed)
		}
		for failure := o.Red; failure != nil; failure = failure.Trace {
			if failure.Seed != o.Seed || failure.Verdict == verdict.Pass || failure != o.Red && failure.Trace != nil {
				return nil, fmt.Errorf("seed %d has a malformed failure", o.Seed)
			}
		}
		if o.Red != nil {
			failed = append(failed, o.Seed)
		}
	}
	if len(failed) > 0 && !validID.MatchString(r.Archive) {
		return nil, fmt.Errorf("seed %d did not pass, but the result names no archive", failed[0])
	}
	return failed, nil
}

func possible(o *run.Outcome) bool {
	if refused := o.Effects.Moves.Refused; refused != nil && len(refused) != len(transfer.Reasons) {
		return false
	}
	least := min(o.Operations, int(o.Millis))
	o.Effects.Each(func(_ string, n int) { least = min(least, n) })
	return least >= 0
}
