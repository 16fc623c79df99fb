package kafka

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/secrets"
	"purgelab/linearizability/internal/kafkacase"
	"purgelab/linearizability/probe/internal/adapter"
)

func TestAnswersToCasesLoseUnknownPasswords(t *testing.T) {
	b := &broker{Config: adapter.Config{Redact: secrets.New(secrets.Sources{}).Quoter(new(secrets.Withheld))}}
	for _, c := range kafkacase.Cases {
		var answers []string
		for _, step := range c.Steps {
			assert.Equal(t, step.Answer, b.quoteAnswer(step.Answer, &kafkacase.Step{}), "a wrong answer must stay readable")
			answers = append(answers, step.Answer+"\n7 a key=k headers=login:swordfish")
		}
		report := fmt.Sprint(b.transcript(c, answers))
		for _, d := range c.Compare(answers) {
			report += b.violationOf(c, answers, d).Reason
		}
		require.Contains(t, report, `"7 a key=k headers=login:[private]"`)
		require.NotContains(t, report, "swordfish")
	}
}
