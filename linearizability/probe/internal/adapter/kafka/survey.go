package kafka

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"golang.org/x/sync/errgroup"

	"purgelab/linearizability/internal/kafkacase"
	"purgelab/linearizability/probe/internal/adapter"
)

// concurrentTrials bounds the load of a survey.
const concurrentTrials = 6

// pervasive lists the cases that test for a deviation which nearly every script would meet, each with its waiver. A
// waiver precedes those that it includes.
var pervasive = []struct {
	name   string
	waiver adapter.Waiver
}{
	{"fetch-beyond-end", kafkacase.EmptyBeyondEnd}, {"fetch-bounds", kafkacase.FetchBounds}, {"produce-log-start", kafkacase.ProduceLogStart},
	{"keys-and-headers", kafkacase.KeysAndHeaders}, {"concurrent-creations", kafkacase.CreationReplies},
}

// risky lists the features whose trials can crash a server, if it takes an unknown codec for none. They run one at a
// time, and only on a server that the probe can replace.
var risky = []string{"snappy", "lz4", "zstd"}

// Survey implements adapter.Conforming.
func (b *broker) Survey(ctx context.Context, lacking []string) (survey adapter.Survey, _ error) {
	untried := lacking
	if !b.Local && b.NodeCommand == "" {
		untried = risky
	}
	answers, seen, err := b.runTrials(ctx, untried)
	if err != nil {
		return survey, err
	}
	survey.Deviations = distinctDeviations(seen)
	for i, feature := range kafkacase.Features {
		if kafkacase.Refusal(answers[i]) != "" || slices.Contains(lacking, feature.Name) {
			survey.Lacks, survey.Demands = append(survey.Lacks, feature.Name), append(survey.Demands, demand+feature.Name)
		}
	}
	lacks := func(feature string) bool {
		return slices.Contains(survey.Lacks, feature) || slices.Contains(untried, feature)
	}
	for _, c := range kafkacase.Cases {
		deviates := slices.ContainsFunc(survey.Deviations, func(d adapter.Deviation) bool { return d.Case == c.Name })
		if !deviates && !slices.ContainsFunc(c.Needs, lacks) && len(c.Under(b.waivers()).Steps) > 0 {
			survey.Cases = append(survey.Cases, c.Name)
		}
	}
	survey.Refuses = func(s adapter.Settings) bool { return slices.ContainsFunc(needsOf(s), lacks) }
	return survey, nil
}

// distinctDeviations returns one deviation for each waiver, under the case that tests for it, and one for each
// other broken promise.
func distinctDeviations(seen []adapter.Deviation) (kept []adapter.Deviation) {
	var waivers []string
	for _, p := range pervasive {
		i := slices.IndexFunc(seen, func(d adapter.Deviation) bool { return d.Waiver == p.waiver })
		if i >= 0 && !kafkacase.Waives(waivers, string(p.waiver)) {
			kept, waivers = append(kept, adapter.Deviation{Violation: seen[i].Violation, Case: p.name}), append(waivers, string(p.waiver))
		}
	}
	for _, d := range seen {
		if d.Waiver == "" && !slices.ContainsFunc(kept, func(other adapter.Deviation) bool { return other.Promise == d.Promise }) {
			kept = append(kept, d)
		}
	}
	return kept
}

// runTrials returns the answers to the trial of each feature, and the violations of those trials and of the pervasive cases.
func (b *broker) runTrials(ctx context.Context, untried []string) (answers [][]string, seen []adapter.Deviation, _ error) {
	var running errgroup.Group
	running.SetLimit(concurrentTrials)
	answers, trials := make([][]string, len(kafkacase.Features)), map[string]*broker{}
	begin := func(name string) *broker {
		trials[name] = b.forCase(name)
		return trials[name]
	}
	failed := make([]bool, len(kafkacase.Features))
	for i, feature := range kafkacase.Features {
		if slices.Contains(risky, feature.Name) || slices.Contains(untried, feature.Name) {
			continue
		}
		own := begin(demand + feature.Name)
		running.Go(func() (err error) {
			if answers[i], err = own.try(ctx, feature.Under(b.waivers())); err != nil {
				failed[i] = true
				return fmt.Errorf("the trial of %s: %w", feature.Name, err)
			}
			return nil
		})
	}
	for _, p := range pervasive {
		own := begin(p.name)
		running.Go(func() error {
			own.tryDeviation(ctx, p.name, p.waiver)
			return nil
		})
	}
	err := running.Wait()
	if err != nil {
		cases := map[string]string{}
		for i, feature := range kafkacase.Features {
			if failed[i] {
				cases[feature.Name] = demand + feature.Name
			}
		}
		err = &adapter.TrialError{Cases: cases, Err: err}
	}
	for i, feature := range kafkacase.Features {
		if err != nil || !slices.Contains(risky, feature.Name) || slices.Contains(untried, feature.Name) {
			continue
		}
		if answers[i], err = begin(demand+feature.Name).try(ctx, feature); err != nil && feature.Steps[len(answers[i])].Has(feature.Name) {
			err = &adapter.TrialError{
				Cases: map[string]string{feature.Name: demand + feature.Name}, Alone: true, Err: fmt.Errorf("the trial of %s: %w", feature.Name, err),
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(trials)) {
		b.caseTopics = append(b.caseTopics, trials[name].caseTopics...)
		for _, v := range trials[name].Observed() {
			seen = append(seen, adapter.Deviation{Violation: v, Case: name})
		}
	}
	b.deleteTrialTopics(ctx)
	return answers, seen, err
}

// deleteTrialTopics frees the server of them, unless a node command has started it only for the survey.
func (b *broker) deleteTrialTopics(ctx context.Context) {
	if b.NodeCommand != "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), b.Timeout)
	defer cancel()
	if err := b.deleteTopics(ctx, b.caseTopics...); err != nil && !b.Local {
		b.Warn("could not delete the topics %s-*: %v", b.Topic, err)
	}
}

// tryDeviation runs a case, and observes its first difference if a waiver accepts that. A later one may only be a
// consequence of another bug.
func (b *broker) tryDeviation(ctx context.Context, name string, waiver adapter.Waiver) {
	c := kafkacase.Find(kafkacase.Cases, name).Under(b.waivers())
	answers, _ := b.run(ctx, c, waiver != kafkacase.CreationReplies) // the search runs the case again, and reports any error
	differences := c.Compare(answers)
	slices.SortStableFunc(differences, func(a, b kafkacase.Difference) int { return cmp.Compare(a.Step, b.Step) })
	if len(differences) > 0 && differences[0].Waiver == string(waiver) {
		b.observe(b.violationOf(c, answers, differences[0]))
	}
}
