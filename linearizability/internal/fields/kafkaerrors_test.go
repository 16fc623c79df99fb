package fields

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"purgelab/model/operation"
)

// The file lists the values of org.apache.kafka.common.protocol.Errors.
func TestErrorsAreThoseOfKafka(t *testing.T) {
	table, err := os.ReadFile("testdata/kafka-4.4.0-errors.tsv")
	require.NoError(t, err)
	var all []KafkaError
	for _, line := range strings.Split(strings.TrimSpace(string(table)), "\n")[1:] {
		row := strings.Split(line, "\t")
		code, want, exception, retriable := row[0], KafkaError(row[1]), row[2], row[3] == "true"
		for _, text := range []string{code, row[1], strings.ToLower(row[1]), exception, "org.apache.kafka.common.errors." + exception + ": It failed."} {
			require.Equal(t, want, kafkaCode(text), text)
		}
		if strings.Contains(row[1], "AUTHORIZATION") || strings.Contains(exception, "ProducerFenced") {
			require.Equal(t, Client, want.Cause(operation.Append), want)
		}
		require.False(t, retriable && want.Cause(operation.Append) == Broker, want)
		all = append(all, want)
	}
	require.Len(t, kafkaErrorNames, len(all)+1)
	require.Subset(t, all, rejections)
	for _, row := range causes {
		require.Subset(t, all, row.errors)
	}
}

func TestErrorsAsClientsPrintThem(t *testing.T) {
	for text, want := range map[string]KafkaError{
		"PRODUCER_FENCED: There is a newer producer.":                                                                 "PRODUCER_FENCED",
		"java.util.concurrent.ExecutionException: org.apache.kafka.common.errors.TimeoutException: Expiring 1 record": "REQUEST_TIMED_OUT",
		"0":                          KafkaSuccess,
		"1.0":                        KafkaOutOfRange,
		"500":                        "error code 500",
		"-2":                         "",
		"timeout":                    "",
		"it failed: PRODUCER_FENCED": "",
	} {
		require.Equal(t, want, kafkaCode(text), text)
	}
}
