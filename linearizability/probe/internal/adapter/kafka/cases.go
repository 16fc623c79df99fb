package kafka

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"purgelab/internal/excerpt"
	"purgelab/internal/spelling"
	"purgelab/linearizability/internal/kafkacase"
	"purgelab/linearizability/probe/internal/adapter"
)

// demand begins the name of a case that fails unless the server supports a feature.
const demand = "supports-"

// caseAttempts is how often a case begins on new topics if errors leave its answers unknown.
const caseAttempts = 6

// forCase returns an adapter that collects the topics and violations of one case, and does not waive its deviation.
func (b *broker) forCase(name string) *broker {
	own := &broker{Config: b.Config, options: b.options}
	own.Waived = slices.DeleteFunc(slices.Clone(b.Waived), func(d adapter.Deviation) bool { return d.Case == name })
	return own
}

// run returns the server's answers to a case. An unparsable response ends the case,
// unless it is waived or persist is set.
func (b *broker) run(ctx context.Context, c *kafkacase.Case, persist bool) (answers []string, err error) {
	for attempt := 1; ; attempt++ {
		answers, err = b.runOnce(ctx, c)
		v := unparsable(err)
		passes := v != nil && (persist || b.waives(v.Waiver)) || kafkacase.IsTransient(err) && !errors.Is(err, kafkacase.ErrNotReady)
		if !passes || attempt == caseAttempts {
			return answers, err
		}
		time.Sleep(retryPause << attempt)
	}
}

func (b *broker) runOnce(ctx context.Context, c *kafkacase.Case) ([]string, error) {
	s, err := kafkacase.NewSession(kafkacase.Server{
		Options: b.optionsFor(0), Prefix: b.Topic + "-" + strings.ToLower(rand.Text()[:6]) + "-", Replicas: b.Replicas,
		Epoch: time.Now().Add(-time.Second).UnixMilli(), Timeout: b.Timeout,
	})
	if err != nil {
		return nil, err
	}
	answers, err := s.Run(ctx, c)
	b.caseTopics = append(b.caseTopics, s.Close()...)
	return answers, b.noteUnparsable(err)
}

// try returns the answers to the trial of a feature. A server also lacks a feature that never becomes ready, or
// whose responses can never be parsed.
func (b *broker) try(ctx context.Context, feature *kafkacase.Case) ([]string, error) {
	answers, err := b.run(ctx, feature, true)
	if errors.Is(err, kafkacase.ErrNotReady) || unparsable(err) != nil {
		return append(answers, err.Error()), nil
	}
	return answers, err
}

// RunCase implements adapter.Conforming.
func (b *broker) RunCase(ctx context.Context, name string) error {
	own := b.forCase(name)
	c, run := kafkacase.Find(kafkacase.Cases, name), own.compare
	if feature, ok := strings.CutPrefix(name, demand); ok {
		c, run = kafkacase.Find(kafkacase.Features, feature), own.demand
	}
	if c == nil {
		var names []string
		for _, c := range kafkacase.Cases {
			names = append(names, c.Name)
		}
		return adapter.Setup(fmt.Errorf("unknown case %q%s; the cases are %s", name, spelling.Hint(name, names), strings.Join(names, ", ")))
	}
	c = c.Under(own.waivers())
	answers, err := run(ctx, c)
	b.transcripts.Store(name, b.transcript(c, answers))
	b.mu.Lock()
	defer b.mu.Unlock()
	b.caseTopics, b.observed = append(b.caseTopics, own.caseTopics...), append(b.observed, own.observed...)
	b.everObserved = b.everObserved || own.everObserved
	return err
}

func (b *broker) demand(ctx context.Context, feature *kafkacase.Case) ([]string, error) {
	answers, err := b.try(ctx, feature)
	if refusal := kafkacase.Refusal(answers); refusal != "" {
		b.observe(adapter.Violation{
			Class: adapter.MissingFeature, Promise: "the server supports " + feature.Name, Reason: feature.Name + ": " + excerpt.Message(b.Redact.ClientError(refusal)),
		})
	}
	return answers, err
}

func (b *broker) compare(ctx context.Context, c *kafkacase.Case) ([]string, error) {
	answers, err := b.run(ctx, c, false)
	for _, d := range c.Compare(answers) {
		b.observe(b.violationOf(c, answers, d))
	}
	if errors.Is(err, kafkacase.ErrKeepsFailing) {
		b.observe(adapter.Violation{
			Class: adapter.PersistentError, Promise: fmt.Sprintf("request %d of the case %s is served", len(answers)+1, c.Name), Reason: err.Error(),
		})
	} else if v := unparsable(err); v == nil || b.waives(v.Waiver) {
		return answers, err
	}
	return append(answers, errors.Unwrap(err).Error()), nil
}

func (b *broker) violationOf(c *kafkacase.Case, answers []string, d kafkacase.Difference) adapter.Violation {
	step, class := &c.Steps[d.Step], adapter.Difference
	if d.Minor {
		class = adapter.MinorDifference
	}
	answer := b.quoteAnswer(answers[d.Step], step)
	return adapter.Violation{
		Class: class, Waiver: adapter.Waiver(d.Waiver),
		Promise: fmt.Sprintf("like Apache Kafka's, the answer to request %d of the case %s has %s", d.Step+1, c.Name, d.Fact),
		Reason:  fmt.Sprintf("%q got %q, where Kafka answers %q", step.Request(), distinct(answer, step.Answer), distinct(step.Answer, answer)),
	}
}

// quoteAnswer filters the lines of an answer that Kafka's lacks, because their records and metadata may hold any text.
func (b *broker) quoteAnswer(answer string, step *kafkacase.Step) string {
	lines, expected := strings.Split(answer, "\n"), strings.Split(step.Answer, "\n")
	for i, line := range lines {
		if !slices.Contains(expected, line) {
			lines[i] = b.Redact.ClientError(line)
		}
	}
	return strings.Join(lines, "\n")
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
func (b *broker) transcript(c *kafkacase.Case, answers []string) adapter.Transcript {
	line := func(text string) string { return cmp.Or(kafkacase.OneLine(text), "nothing") }
	t := adapter.Transcript{Reference: "Apache Kafka " + version, Legend: kafkacase.Legend}
	differences := c.Compare(answers)
	for i, answer := range answers {
		step := &c.Steps[i]
		e := adapter.Exchange{Request: line(step.Request()), Comment: step.Comment, Reply: line(b.quoteAnswer(answer, step))}
		if k := slices.IndexFunc(differences, func(d kafkacase.Difference) bool { return d.Step == i }); k >= 0 {
			e.Expected, e.Minor = line(step.Answer), differences[k].Minor
		}
		t.Exchanges = append(t.Exchanges, e)
	}
	return t
}
