package fields

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"purgelab/internal/secrets"
	"purgelab/linearizability/internal/form"
	"purgelab/model/op"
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

// The file lists every error of librdkafka 2.16.0, and of kafka-python 2.0.2 and 3.0.13. One without a code is the client's own.
func TestErrorsOfOtherClients(t *testing.T) {
	table, err := os.ReadFile("testdata/client-errors.tsv")
	require.NoError(t, err)
	for _, line := range strings.Split(strings.Trim(string(table), "\n"), "\n")[1:] {
		row := strings.Split(line, "\t")
		text, code := row[1], row[2]
		if row[0] == "librdkafka" {
			require.NoError(t, decodeCode(text, &Values{}), text)
			text = "RD_KAFKA_RESP_ERR_" + text
		}
		var v Values
		require.NoError(t, decodeCode(text, &v), text)
		switch want := KafkaErrorNumbered(code); {
		case want == KafkaSuccess:
			require.Zero(t, v, text)
		case want == KafkaOutOfRange:
			require.Equal(t, op.OffsetOutOfRange, v.Op.Answer.Code, text)
		case code == "" || isClientError(code):
			require.True(t, v.thrown && v.kafkaError.Cause(operation.Append) != Broker, text)
		default:
			require.Equal(t, Values{kafkaError: want, thrown: true}, v, text)
		}
	}
	require.ErrorContains(t, decodeCode("timeout", &Values{kafkaRequest: true}), "expected one of Kafka's errors")
}

func decodeCode(text string, v *Values) error {
	d := Decoder{Renamed: func(_, _ string) {}}
	return d.code(&form.Value{Kind: form.String, Text: text}, v)
}

func TestErrorsAsClientsPrintThem(t *testing.T) {
	for text, want := range map[string]KafkaError{
		"PRODUCER_FENCED: There is a newer producer.":                                                                 "PRODUCER_FENCED",
		"java.util.concurrent.ExecutionException: org.apache.kafka.common.errors.TimeoutException: Expiring 1 record": "REQUEST_TIMED_OUT",
		"[Error 3] UnknownTopicOrPartitionError: orders.eu":                                                           KafkaUnknownTopic,
		"kafka.errors.KafkaTimeoutError('after 1.5 s')":                                                               "REQUEST_TIMED_OUT",
		"RD_KAFKA_RESP_ERR_UNKNOWN":                                                                                   "UNKNOWN_SERVER_ERROR",
		"RD_KAFKA_RESP_ERR__PARTITION_EOF":                                                                            KafkaSuccess,
		`cimpl.KafkaException: KafkaError{code=UNKNOWN_TOPIC_OR_PART,val=3,str="Broker: Unknown topic or partition"}`: KafkaUnknownTopic,
		"-192":                       "error code -192",
		"UNKNOWN":                    "",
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

// A history holds an error as the filter of passwords has left it.
func TestNamesOfErrorsAreNotTakenForPasswords(t *testing.T) {
	for _, name := range slices.Concat(kafkaErrorNames, pythonExceptions, slices.Collect(maps.Keys(kafkaErrorAliases)), slices.Collect(maps.Keys(librdkafkaErrors))) {
		assert.Equal(t, name, secrets.Abridge(name))
	}
	table, err := os.ReadFile("testdata/client-errors.tsv")
	require.NoError(t, err)
	constants := regexp.MustCompile(`\b[A-Z]*(_[A-Z]+)+\b`).FindAllString(string(table), -1)
	require.NotEmpty(t, constants)
	for _, name := range append(constants, librdkafkaUnknown, "RD_KAFKA_RESP_ERR_UNKNOWN") {
		assert.Equal(t, name, secrets.Abridge(name))
	}
}
