// Package crashpoints injects a fault at each call that a server makes to its disk or its store, and
// checks the recovery. In the manner of bounded black-box crash testing, all parts of a case are short,
// and all their combinations are listed:
//
//	script      a few requests, from package shortscript                      setup.go
//	profile     file sizes and storage; the rest is what purgelabd runs       setup.go
//	situation   one or three machines, and an event between two requests      situation.go
//	faults      one Kind at one call, and further ones during the recovery    point.go, inject.go
//
// After a fault the client sends its next request at once. A case ends with a crash, a power loss of all
// machines and a read of the whole state. It fails if:
//
//   - an invariant is violated, or the client's history is not linearizable;
//   - a replica stops or gives up its data without a fault that explains it;
//   - a replica goes on after a failed directory fsync, unless the variant is retry-sync;
//   - a power loss would change what a replica has found at startup (checks.go);
//   - a request gets no reply, or deleted data stays on a disk, although a healthy majority is
//     connected. This holds also while a lasting fault goes on (progress.go).
//
// There are far more cases than can be run, so Run has two searches (search.go). The exhaustive one
// tries every call of the shortest scripts on one machine. The guided one visits setups in a fixed
// pseudo-random order, and tries the faults that are new in some way, such as the first of their kind
// below a line of code. A second guided search adds rare faults: files that are of a later release or
// of another machine, or are malformed under a valid checksum, and invalid snapshots (rare.go, alter.go).
package crashpoints

import (
	"cmp"
	"fmt"
	"io"
	"slices"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/impl/vfs/crashfs"
	"purgelab/linearizability/batch"
)

// Options configure crash-point testing.
type Options struct {
	Design   replica.Design
	Variants replica.Variants
	Defects  defect.Set
	// Images and Again limit the disk images of a first and of a later power loss. If there are more, the
	// search tries the empty one, the complete one and a random sample.
	Images, Again int
	// Every and Second are the sampling intervals of the calls for the first and the second fault of the
	// exhaustive search; 1 selects every call. Every also samples the faults of the guided search.
	Every, Second int
	// Stop is the number of failing cases after which Run stops early; 0 means 10.
	Stop int
	// Steps is the length of the longest script; 0 means 2.
	Steps int
	// Setups, if not 0, selects the guided search, and is the number of setups that each of its passes visits.
	Setups int
	// Rare makes the guided search try the rare faults and situations, such as files of a later release.
	Rare bool
	// Seed selects the order in which it visits them.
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
	// Calls has one call of each operation and label that the scripts make without a fault.
	Calls  []crashfs.Call
	Cases  int
	First  [kinds]int        // cases with one fault, for the kinds up to PowerAfter
	Second [kinds][kinds]int // cases with two such faults, by the kinds of both
	// Losses counts the power-loss points, and Whole those for which every image was
	// tried. Most is the largest number of images at one point.
	Losses, Whole, Most int
	// Reds are the cases that failed.
	Reds []Red
	// Setups counts the cases without a fault. Last counts the others, by the kind of their last fault
	// and by their number of faults, less one.
	Setups int
	Last   map[Kind][maxFaults]int
}

// maxFaults is the most faults of a case.
const maxFaults = 3

// Run runs a search. It returns an error if a case fails without any fault.
func Run(o Options) (*Report, error) {
	o.Stop, o.Steps = cmp.Or(o.Stop, 10), cmp.Or(o.Steps, 2)
	all, err := scripts(o.Design, o.Steps)
	if err != nil {
		return nil, fmt.Errorf("crashpoints: %w", err)
	}
	s := newSearch(&o)
	unsupported := func(x *setup) bool { return o.Variants.InPlace && x.profile.store }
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
	table := batch.Table{Header: []string{"fault", "as the first", "second", "third"}}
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
