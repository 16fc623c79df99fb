// Package crashpoints fails a single replica at every disk call of a short workload, in
// every way, and then again at every disk call of the recovery:
//
//	for each disk call of the workload, and each Kind of fault
//	    inject the fault and finish the workload
//	    for each disk call of that recovery, and each Kind of fault
//	        inject both faults and finish the workload
//
// Each such case ends with a power loss that discards all unsynced data, and a read of the
// whole state. A case fails if the replica refuses an undamaged disk, stops making progress
// or violates an invariant, or if the client's history is not linearizable. The client
// retries each request under its original sequence number, so every outcome is known.
//
// A power loss can preserve any subset of the unsynced writes. If there are too many such
// disk images, the matrix tries the empty one, the complete one and a random sample.
package crashpoints

import (
	"context"
	"fmt"
	"io"
	"slices"

	"purgelab/impl/defect"
	"purgelab/impl/replica"
	"purgelab/impl/vfs/crashfs"
	"purgelab/linearizability/batch"
)

// Options configure crash-point testing, which injects faults at each disk call of a replica and
// checks its recovery.
type Options struct {
	Design   replica.Design
	Variants replica.Variants
	Defects  defect.Set
	// Images and Again limit the disk images of a first and of a second power loss.
	Images, Again int
	// Every and Second are the sampling intervals of the calls for the first and the
	// second fault; 1 selects every call. The second sample shifts with the first fault.
	Every, Second int
	// Stop is the number of failing cases after which Run stops early; 0 means 10.
	Stop int
}

// Red describes a crash-point test case that failed.
type Red struct {
	Points []*Point
	Reason string
}

func (r Red) String() string {
	s := ""
	for i, p := range r.Points {
		if s += p.String(); i+1 < len(r.Points) {
			s += "\n  then " // in the recovery
		}
	}
	return s + "\n  " + r.Reason
}

// Report is the result of Run.
type Report struct {
	Calls  []crashfs.Call // of the workload
	Cases  int
	First  [kinds]int        // cases with one fault
	Second [kinds][kinds]int // cases with two faults, by the kinds of both
	// Losses counts the power-loss points, and Whole those for which every image was
	// tried. Most is the largest number of images at one point.
	Losses, Whole, Most int
	// Reds are the cases that failed.
	Reds []Red
}

// Run runs every crash-point case, on all cores.
func Run(o Options) (*Report, error) {
	if o.Stop == 0 {
		o.Stop = 10
	}
	base := play(o, nil)
	if failure := base.judge(); failure != "" {
		return nil, fmt.Errorf("crashpoints: the workload fails without any fault: %s", failure)
	}
	total := &Report{Calls: base.Disk.Calls()}
	total.Calls = total.Calls[:base.ended] // exclude the final power loss and read
	points := func(yield func(*Point) bool) {
		for i := 0; i < len(total.Calls) && len(total.Reds) < o.Stop; i += max(1, o.Every) {
			for k := range kinds {
				if fits(k, total.Calls[i]) && !yield(pointAt(k, total.Calls, i)) {
					return
				}
			}
		}
	}
	err := batch.Run(context.Background(), 0, points, func(_ context.Context, p *Point) (*Report, error) {
		r := &Report{}
		r.tryFirst(&o, p)
		return r, nil
	}, func(_ *Point, r *Report) { total.add(r) })
	return total, err
}

// tryFirst runs the test cases that begin with the given fault: that fault alone, and followed by
// each possible second fault during recovery.
func (r *Report) tryFirst(o *Options, first *Point) {
	images := []crashfs.Image{nil}
	for i := 0; i < len(images); i++ {
		one := *first
		one.Image = images[i]
		m := play(*o, []*Point{&one})
		if i == 0 && first.Kind.power() {
			images = m.images[0].list
			if len(images) == 0 {
				images = []crashfs.Image{nil}
			}
			r.losses(&m.images[0])
		}
		r.First[first.Kind]++
		r.judge(m, &one)
		recovery := m.recovery(first.Kind)
		for j := range recovery {
			if (j+i+first.Call)%max(1, o.Second) != 0 {
				continue
			}
			for k := range kinds {
				if fits(k, recovery[j]) && len(r.Reds) < o.Stop {
					r.trySecond(o, &one, pointAt(k, recovery, j))
				}
			}
		}
	}
}

// recovery returns the disk calls that the replica made while recovering from a test case's first
// fault. Later cases inject a second fault at each of them. A fault of kind FailAfter lets the
// failing call reach the disk. That call is then first in the log, and is skipped.
func (m *machine) recovery(first Kind) []crashfs.Call {
	if m.struck == 0 || len(m.calls[1]) == 0 {
		return nil
	}
	if first == FailAfter {
		return m.calls[1][1:]
	}
	return m.calls[1]
}

// trySecond tests a replica with two faults in a row, the second during recovery from the first. It
// runs one test case for each disk state that the second fault can leave.
func (r *Report) trySecond(o *Options, first, second *Point) {
	images := []crashfs.Image{nil}
	for i := 0; i < len(images); i++ {
		one, two := *first, *second
		two.Image = images[i]
		m := play(Options{Images: o.Again, Design: o.Design, Variants: o.Variants, Defects: o.Defects}, []*Point{&one, &two})
		if m.struck < 2 && m.broken == nil {
			m.broken = fmt.Errorf("the second fault never fired")
		}
		if i == 0 && second.Kind.power() && len(m.images[1].list) > 0 {
			images = m.images[1].list
			r.losses(&m.images[1])
		}
		r.Second[first.Kind][second.Kind]++
		r.judge(m, &one, &two)
	}
}

func (r *Report) losses(l *imageList) {
	r.Losses++
	r.Most = max(r.Most, len(l.list))
	if l.all {
		r.Whole++
	}
}

func (r *Report) judge(m *machine, ps ...*Point) {
	r.Cases++
	if failure := m.judge(); failure != "" {
		r.Reds = append(r.Reds, Red{ps, failure})
	}
}

func (r *Report) add(o *Report) {
	r.Cases += o.Cases
	for k := range kinds {
		r.First[k] += o.First[k]
		for l := range kinds {
			r.Second[k][l] += o.Second[k][l]
		}
	}
	r.Losses, r.Whole, r.Most = r.Losses+o.Losses, r.Whole+o.Whole, max(r.Most, o.Most)
	r.Reds = append(r.Reds, o.Reds...)
}

// Print writes the numbers of crash-point test cases, and then the failing cases, those with a
// single fault first.
func (r *Report) Print(w io.Writer) {
	labels := map[string]bool{}
	for _, c := range r.Calls {
		labels[string(c.Label)] = true
	}
	fmt.Fprintf(w, "workload: %d disk calls under %d labels\n", len(r.Calls), len(labels))
	table := batch.Table{Header: []string{"first fault", "alone"}}
	for k := range kinds {
		table.Header = append(table.Header, "+"+k.String())
		row := []any{k, r.First[k]}
		for _, n := range r.Second[k] {
			row = append(row, n)
		}
		table.Add(row...)
	}
	fmt.Fprint(w, table.Text())
	fmt.Fprintf(w, "power losses: %d crash points, %d tried with every possible disk image, at most %d images each\n", r.Losses, r.Whole, r.Most)
	fmt.Fprintf(w, "cases: %d, failed: %d\n", r.Cases, len(r.Reds))
	slices.SortStableFunc(r.Reds, func(a, b Red) int { return len(a.Points) - len(b.Points) })
	for _, failure := range r.Reds {
		fmt.Fprintln(w, failure)
	}
}
