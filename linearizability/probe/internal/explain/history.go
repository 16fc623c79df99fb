package explain

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"purgelab/internal/output"
	"purgelab/linearizability/check"
	"purgelab/linearizability/foreign/contract"
	"purgelab/linearizability/internal/shrink"
	"purgelab/linearizability/probe/internal/explain/bugreport"
	"purgelab/linearizability/probe/internal/result"
	"purgelab/model/broker"
)

const reduceTimeout = 20 * time.Second

// reduceHistory writes the smallest failing history that it finds within its time limit. It also warns if
// the history passes with one more allowance.
func reduceHistory(ctx context.Context, p *bugreport.Directory) {
	if len(p.Partitions) == 0 || len(p.Result.Violations[0].Shown) == 0 {
		return
	}
	report := &contract.Report{Total: check.Total(p.Partitions), Partitions: p.Partitions}
	// The probe has created the topic, so its contract already has any retention that applies.
	isRetention := func(name string) bool { return name == string(broker.Retention) }
	if names := slices.DeleteFunc(p.Topic.Contract.AcceptingAllowances(ctx, p.History, report), isRetention); len(names) > 0 {
		p.Warn("%s", contract.AllowanceHint(names))
	}
	p.Say("reducing the history")
	ctx, cancel := context.WithTimeout(ctx, reduceTimeout)
	defer cancel()
	recorded, write := shrink.Of(&p.Topic.Contract, p.History)
	small, err := shrink.History(ctx, recorded, shrink.HistoryOptions{})
	if errors.Is(err, shrink.ErrNeedsWholeHistory) {
		return
	}
	var text bytes.Buffer
	if err == nil {
		err = write(&text, small)
	}
	if err == nil {
		err = output.WriteFile(p.Path(result.ReducedFile), text.Bytes())
	}
	if err != nil {
		p.Warn("could not reduce the history (purgelab minimize has no time limit): %v", err)
		return
	}
	p.Result.Reduced = len(small.Ops)
}
