package kafka

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"

	"purgelab/linearizability/internal/kafkacase"
	"purgelab/linearizability/probe/internal/adapter"
)

// concurrentTrials bounds the load of a survey.
const concurrentTrials = 6

// pervasive lists the cases that test for a deviation which nearly every script would meet, each with its waiver.
var pervasive = []struct {
	name   string
	waiver adapter.Waiver
}{
	{"fetch-beyond-end", kafkacase.EmptyBeyondEnd}, {"produce-log-start", kafkacase.ProduceLogStart}, {"fetch-bounds", kafkacase.FetchBounds},
	{"keys-and-headers", kafkacase.KeysAndHeaders}, {"concurrent-creations", kafkacase.CreationReplies},
}

// Survey implements adapter.Conforming.
func (b *broker) Survey(ctx context.Context) (survey adapter.Survey, _ error) {
	answers, err := b.runTrials(ctx)
	if err != nil {
		return survey, err
	}
	for i, feature := range kafkacase.Features {
		if kafkacase.Refusal(answers[i]) != "" {
			survey.Lacks, survey.Demands = append(survey.Lacks, feature.Name), append(survey.Demands, demand+feature.Name)
		}
	}
	lacks := func(feature string) bool { return slices.Contains(survey.Lacks, feature) }
	for _, c := range kafkacase.Cases {
		if !slices.ContainsFunc(c.Needs, lacks) && len(c.Under(b.waivers()).Steps) > 0 {
			survey.Cases = append(survey.Cases, c.Name)
		}
	}
	survey.Refuses = func(s adapter.Settings) bool { return slices.ContainsFunc(needsOf(s), lacks) }
	observed := b.Observed()
	for _, p := range pervasive {
		if i := slices.IndexFunc(observed, func(v adapter.Violation) bool { return v.Waiver == p.waiver }); i >= 0 {
			survey.Deviations = append(survey.Deviations, adapter.Deviation{Violation: observed[i], Case: p.name})
		}
	}
	return survey, nil
}

// runTrials returns the answers to the trial of each feature, and observes the pervasive deviations.
func (b *broker) runTrials(ctx context.Context) ([][]string, error) {
	var trials errgroup.Group
	trials.SetLimit(concurrentTrials)
	answers := make([][]string, len(kafkacase.Features))
	for i, feature := range kafkacase.Features {
		trials.Go(func() (err error) {
			if answers[i], err = b.try(ctx, feature.Under(b.waivers())); err != nil {
				return fmt.Errorf("the trial of %s: %w", feature.Name, err)
			}
			return nil
		})
	}
	for _, p := range pervasive {
		trials.Go(func() error {
			b.tryDeviation(ctx, p.name, p.waiver)
			return nil
		})
	}
	err := trials.Wait()
	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), b.Timeout)
	defer cancel()
	if err := b.deleteTopics(cleanup, b.caseTopics...); err != nil && !b.Local && b.NodeCommand == "" {
		b.Warn("could not delete the topics %s-*: %v", b.Topic, err)
	}
	return answers, err
}

// tryDeviation runs a case, and observes its first difference if a waiver accepts that. A later one may only be a
// consequence of another bug.
func (b *broker) tryDeviation(ctx context.Context, name string, waiver adapter.Waiver) {
	c := kafkacase.Find(kafkacase.Cases, name).Under(b.waivers())
	answers, _ := b.run(ctx, c, waiver != kafkacase.CreationReplies) // the search runs the case again, and reports any error
	differences := c.Compare(answers)
	slices.SortStableFunc(differences, func(a, b kafkacase.Difference) int { return cmp.Compare(a.Step, b.Step) })
	if len(differences) > 0 && differences[0].Waiver == string(waiver) {
		b.observe(violationOf(c, answers, differences[0]))
	}
}
