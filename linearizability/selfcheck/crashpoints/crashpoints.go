// Package crashpoints tests crash recovery by systematic fault injection, in the manner of bounded
// black-box crash testing. It runs a short workload, records every call that the servers make to their
// disks and databases (stores), and then repeats the workload with a fault at one of those calls.
//
// A test case is a setup and up to three faults. A setup combines:
//
//	script      a few client requests, from package shortscript                     setup.go
//	profile     file sizes and the kind of storage; all else is as in purgelabd     setup.go
//	situation   an event that forces a recovery, such as a replaced disk            situation.go
//
// The first fault is injected at any call, and each further one during the recovery from the previous
// one (fault.go, inject.go). The client does not wait for a recovery before it sends its next request.
// Every case ends with a process crash, a power loss of all machines and a read of the whole state
// (workload.go). A case fails if:
//
//   - an invariant is violated, or the client's history is not linearizable;
//   - a replica stops or discards its data, and no injected fault explains that;
//   - a replica keeps running after a failed directory fsync, unless the variant is retry-sync;
//   - a replica starts from state that is not durable yet (safety.go);
//   - a request gets no reply, or deleted data stays on a disk, although a healthy majority is
//     connected. This must hold even while one machine has a lasting fault (liveness.go).
//
// There are far more cases than can be run, so Run has three searches (search.go). The exhaustive search
// tries every call of the shortest scripts on one machine. The guided search works like a
// coverage-guided fuzzer: it takes setups in a fixed pseudo-random order, and injects only the faults
// that add coverage, such as the first fault of its kind at a call site (coverage.go). With Options.Rare
// it injects unusual faults: invalid snapshots, and files that come from a later release, belong to
// another machine, or are malformed under a valid checksum (rare.go, fileedit.go). The third
// search combines all the conditions that a snapshot transfer depends on (transfers.go, interruptions.go).
package crashpoints

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/impl/vfs/crashfs"
	"purgelab/internal/tabular"
)

// Options configure crash-point testing.
type Options struct {
	Design   replica.Design
	Variants replica.Variants
	Defects  defect.Set
	// Images and Again limit the number of disk images (combinations of surviving unsynced writes) that
	// are tried for a power loss: Images if it is the first fault, and Again otherwise. Above the limit,
	// the search tries the image without any such write, the one with all, and a random sample.
	Images, Again int
	// The exhaustive search injects the first fault at one in Every calls, and the second at one in Second
	// calls. The guided search runs one in Every of the faults that it selects.
	Every, Second int
	// Stop is the number of failing cases after which Run stops early; 0 means 10.
	Stop int
	// Steps is the length of the longest script; 0 means 2.
	Steps int
	// Setups, if not 0, selects the guided search, and is the number of setups in each of its passes.
	Setups int
	// Rare makes the guided search try the rare faults and situations, such as files of a later release.
	Rare bool
	// Transfers, if not 0, selects the search of snapshot transfers, which covers the incarnations from 1 to
	// Transfers. It runs the faults that add coverage and, if Every is not 0, one in Every of the others.
	Transfers int
	// Seed selects the order of the setups in the guided search.
	Seed uint64
	// Jobs is the number of cases that run at a time; 0 means one per core.
	Jobs int
}

// Red describes a case that failed.
type Red struct {
	Points []*Point
	Reason string
	// Setup names the design, the profile, the script and the situation.
	Setup string
}

func (r Red) String() string {
	s := r.Setup
	for _, p := range r.Points {
		s += "\n  " + p.String()
	}
	return s + "\n  " + r.Reason
}

// Report is the result of Run.
type Report struct {
	// Calls has one example of each combination of operation and label in the cases without a fault.
	Calls  []crashfs.Call
	Cases  int
	First  [kinds]int        // cases with one fault, for the kinds up to PowerAfter
	Second [kinds][kinds]int // cases with two such faults, by the kinds of both
	// Losses counts the power-loss points, and Whole those for which every image was
	// tried. Most is the largest number of images at one point.
	Losses, Whole, Most int
	// Reds are the cases that failed.
	Reds []Red
	// Setups counts the cases without a fault. Last[k][n] counts the cases with n+1 faults of which the
	// last has kind k.
	Setups int
	Last   map[Kind][maxFaults]int
}

// maxFaults limits the number of faults in a case.
const maxFaults = 3

// Run runs a search. It returns an error if a case fails without any fault.
func Run(o Options) (*Report, error) {
	o.Stop, o.Steps = cmp.Or(o.Stop, 10), cmp.Or(o.Steps, 2)
	s := newSearch(&o)
	unsupported := func(x *setup) bool { return o.Variants.InPlace && x.profile.store }
	if o.Transfers > 0 {
		return s.report, s.run(slices.DeleteFunc(append(transferSetups(&o), interruptionSetups(o.Design)...), unsupported), transferStrategy(o.Every))
	}
	all, err := scripts(o.Design, o.Steps)
	if err != nil {
		return nil, fmt.Errorf("crashpoints: %w", err)
	}
	if o.Setups == 0 {
		err = s.run(slices.DeleteFunc(setups(o.Design, all, false, 1), func(x *setup) bool { return x.situation.event != nil || unsupported(x) }), s.exhaustive())
		return s.report, err
	}
	return s.report, s.runGuided(slices.DeleteFunc(setups(o.Design, all, o.Rare, 1, 3), unsupported))
}

func (r *Report) count(points []*Point) {
	r.Cases++
	n := len(points)
	if n == 0 {
		r.Setups++
		return
	}
	first, last := points[0].Kind, points[n-1].Kind
	counts := r.Last[last]
	counts[n-1]++
	r.Last[last] = counts
	if n == 1 && first < kinds {
		r.First[first]++
	} else if n == 2 && max(first, last) < kinds {
		r.Second[first][last]++
	}
}

// Print writes the numbers of cases, and then the failing cases, those with the fewest faults first.
func (r *Report) Print(w io.Writer) {
	fmt.Fprintf(w, "%d setups, with %d kinds of call\n", r.Setups, len(r.Calls))
	table := tabular.Table{Header: []string{"fault", "as the first", "second", "third"}}
	for k := range allKinds {
		if n, tried := r.Last[k]; tried {
			table.Add(k, n[0], n[1], n[2])
		}
	}
	fmt.Fprint(w, table.Text())
	fmt.Fprintf(w, "power losses: %d crash points, %d tried with every possible disk image, at most %d images each\n", r.Losses, r.Whole, r.Most)
	fmt.Fprintf(w, "cases: %d, failed: %d\n", r.Cases, len(r.Reds))
	slices.SortStableFunc(r.Reds, func(a, b Red) int { return len(a.Points) - len(b.Points) })
	for _, failure := range r.Reds {
		fmt.Fprintln(w, failure)
	}
}
