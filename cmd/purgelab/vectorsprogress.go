package main

import (
	"fmt"
	"io"
	"sync"
	"time"

	"purgelab/traces/vectors/driver/explain"
	"purgelab/traces/vectors/driver/play"
)

// vectorsProgressInterval is the time between two lines of progress, where no bar can be drawn.
const vectorsProgressInterval = 5 * time.Second

// vectorsProgress tells the user how a run of one suite is going. Its methods may be called from any goroutine.
type vectorsProgress struct {
	w     io.Writer
	suite string
	began time.Time

	mu      sync.Mutex // guards the rest
	bar     *bar
	round   string
	printed time.Time
}

func newVectorsProgress(w io.Writer, suite string) *vectorsProgress {
	return &vectorsProgress{w: w, suite: suite, began: time.Now(), printed: time.Now(), bar: &bar{}}
}

func (p *vectorsProgress) update(now play.Progress) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Round != p.round || now.Done == 1 {
		p.bar.done()
		p.bar, p.round = newBar(p.w, now.Total, p.suite+": "+now.Round), now.Round
	}
	p.bar.set(now.Done)
	if p.bar.b == nil && time.Since(p.printed) >= vectorsProgressInterval {
		p.printed = time.Now()
		fmt.Fprintf(p.w, "%s, after %s: %s: %d of %d\n", p.suite, p.elapsed(), now.Round, now.Done, now.Total)
	}
}

func (p *vectorsProgress) found(k explain.Kind) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.bar.clear()
	fmt.Fprintf(p.w, "found after %s: %s\n", p.elapsed(), k.Summary())
}

func (p *vectorsProgress) elapsed() time.Duration { return time.Since(p.began).Round(time.Second) }

func (p *vectorsProgress) done() { p.bar.done() }
