package kafka

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"purgelab/linearizability/internal/kafkacase"
	"purgelab/linearizability/probe/internal/adapter"
	"purgelab/model/excerpt"
)

// demand begins the name of a case that fails unless the server supports a feature.
const demand = "supports-"

// inSession calls f with a session that has names of its own. Delete later removes its topics.
func (b *broker) inSession(f func(*kafkacase.Session) ([]string, error)) ([]string, error) {
	s, err := kafkacase.NewSession(kafkacase.Server{
		Options: b.optionsFor(0), Prefix: b.Topic + "-" + strings.ToLower(rand.Text()[:6]) + "-", Replicas: b.Replicas,
		Epoch: time.Now().Add(-time.Second).UnixMilli(), Timeout: b.Timeout,
	})
	if err != nil {
		return nil, err
	}
	answers, err := f(s)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.caseTopics = append(b.caseTopics, s.Close()...)
	return answers, err
}

// try returns the answers to the trial of a feature. A server also lacks a feature that never becomes ready.
func try(ctx context.Context, s *kafkacase.Session, feature *kafkacase.Case) ([]string, error) {
	answers, err := s.Run(ctx, feature)
	if errors.Is(err, kafkacase.ErrNotReady) {
		return append(answers, err.Error()), nil
	}
	return answers, err
}

// Survey implements adapter.Conforming.
func (b *broker) Survey(ctx context.Context) (survey adapter.Survey, _ error) {
	features := kafkacase.Features
	answers, errs := make([][]string, len(features)), make([]error, len(features))
	var trials sync.WaitGroup
	for i, feature := range features {
		trials.Go(func() {
			answers[i], errs[i] = b.inSession(func(s *kafkacase.Session) ([]string, error) { return try(ctx, s, feature) })
		})
	}
	trials.Wait()
	cleanup, cancel := context.WithTimeout(context.WithoutCancel(ctx), b.Timeout)
	defer cancel()
	if err := b.deleteTopics(cleanup, b.caseTopics...); err != nil && !b.Local && b.NodeCommand == "" {
		b.Warn("could not delete the topics %s-*: %v", b.Topic, err)
	}
	for i, feature := range features {
		if errs[i] != nil {
			return survey, fmt.Errorf("the trial of %s: %w", feature.Name, errs[i])
		} else if kafkacase.Refusal(answers[i]) != "" {
			survey.Lacks, survey.Demands = append(survey.Lacks, feature.Name), append(survey.Demands, demand+feature.Name)
		}
	}
	lacks := func(feature string) bool { return slices.Contains(survey.Lacks, feature) }
	for _, c := range kafkacase.Cases {
		if !slices.ContainsFunc(c.Needs, lacks) {
			survey.Cases = append(survey.Cases, c.Name)
		}
	}
	survey.Refuses = func(s adapter.Settings) bool { return slices.ContainsFunc(needsOf(s), lacks) }
	return survey, nil
}

// RunCase implements adapter.Conforming.
func (b *broker) RunCase(ctx context.Context, name string) error {
	c, run := kafkacase.Find(kafkacase.Cases, name), b.compare
	if feature, ok := strings.CutPrefix(name, demand); ok {
		c, run = kafkacase.Find(kafkacase.Features, feature), b.demand
	}
	if c == nil {
		var names []string
		for _, c := range kafkacase.Cases {
			names = append(names, c.Name)
		}
		return adapter.Setup(fmt.Errorf("unknown case %q; the cases are %s", name, strings.Join(names, ", ")))
	}
	answers, err := b.inSession(func(s *kafkacase.Session) ([]string, error) { return run(ctx, s, c) })
	b.transcripts.Store(name, transcript(c, answers))
	return err
}

func (b *broker) demand(ctx context.Context, s *kafkacase.Session, feature *kafkacase.Case) ([]string, error) {
	answers, err := try(ctx, s, feature)
	if refusal := kafkacase.Refusal(answers); refusal != "" {
		b.observe(adapter.Violation{
			Class: adapter.MissingFeature, Promise: "the server supports " + feature.Name, Reason: feature.Name + ": " + excerpt.Message(refusal),
		})
	}
	return answers, err
}

func (b *broker) compare(ctx context.Context, s *kafkacase.Session, c *kafkacase.Case) ([]string, error) {
	answers, err := s.Run(ctx, c)
	for _, d := range c.Compare(answers) {
		step, class := &c.Steps[d.Step], adapter.Difference
		if d.Minor {
			class = adapter.MinorDifference
		}
		b.observe(adapter.Violation{
			Class:   class,
			Promise: fmt.Sprintf("like Apache Kafka's, the answer to request %d of the case %s has %s", d.Step+1, c.Name, d.Fact),
			Reason:  fmt.Sprintf("%q got %q, where Kafka answers %q", step.Request(), distinct(answers[d.Step], step.Answer), distinct(step.Answer, answers[d.Step])),
		})
	}
	return answers, err
}

// distinct returns the lines of an answer that another lacks, or else all of them.
func distinct(answer, other string) string {
	lines := slices.DeleteFunc(strings.Split(answer, "\n"), func(line string) bool { return slices.Contains(strings.Split(other, "\n"), line) })
	return excerpt.Message(kafkacase.OneLine(cmp.Or(strings.Join(lines, "\n"), answer)))
}

func (b *broker) ranCase() bool {
	for range b.transcripts.Range {
		return true
	}
	return false
}

// ExplainCase implements adapter.Conforming.
func (b *broker) ExplainCase(name string) adapter.Transcript {
	stored, _ := b.transcripts.Load(name)
	t, _ := stored.(adapter.Transcript)
	return t
}

// transcript returns the requests of a case, with Kafka's answers beside those of the server that differ.
func transcript(c *kafkacase.Case, answers []string) adapter.Transcript {
	line := func(text string) string { return cmp.Or(kafkacase.OneLine(text), "nothing") }
	t := adapter.Transcript{Reference: "Apache Kafka " + version, Legend: kafkacase.Legend}
	differences := c.Compare(answers)
	for i, answer := range answers {
		step := &c.Steps[i]
		e := adapter.Exchange{Request: line(step.Request()), Comment: step.Comment, Reply: line(answer)}
		if k := slices.IndexFunc(differences, func(d kafkacase.Difference) bool { return d.Step == i }); k >= 0 {
			e.Expected, e.Minor = line(step.Answer), differences[k].Minor
		}
		t.Exchanges = append(t.Exchanges, e)
	}
	return t
}
