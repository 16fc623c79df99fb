package fields

import (
	"slices"
	"strconv"
	"strings"
)

// Cause says who is responsible for an error that a broker keeps giving.
type Cause uint8

const (
	// Broker is the cause of an error that a correct broker cannot keep giving to a correct client.
	Broker Cause = iota
	// Client is the cause of an error that a correct broker must keep giving, such as that of a fenced producer.
	Client
	// Unclear is the cause of every other error.
	Unclear
)

// KafkaError is the name of an error of Kafka's protocol, such as NOT_LEADER_OR_FOLLOWER. For a number or a Java
// exception that Kafka 4.4.0 does not define, it is the history's own text.
type KafkaError string

// The errors that the checker compares with the state of the log.
const (
	KafkaSuccess    KafkaError = "NONE"
	KafkaOutOfRange KafkaError = "OFFSET_OUT_OF_RANGE"
)

const unknownTopic KafkaError = "UNKNOWN_TOPIC_OR_PARTITION"

var (
	// brokerErrors report an exception in the broker, or that it has lost a producer's sequence number. The checker
	// verifies that the producer has skipped none.
	brokerErrors = []KafkaError{"UNKNOWN_SERVER_ERROR", "OUT_OF_ORDER_SEQUENCE_NUMBER"}

	clientErrors = []KafkaError{
		// A fenced producer
		"PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH", "INVALID_PRODUCER_ID_MAPPING", "TRANSACTION_COORDINATOR_FENCED",
		// A consumer that is no longer a member of its group
		"UNKNOWN_MEMBER_ID", "ILLEGAL_GENERATION", "FENCED_INSTANCE_ID", "FENCED_MEMBER_EPOCH", "STALE_MEMBER_EPOCH",
		// An invalid record or commit
		"INVALID_RECORD", "CORRUPT_MESSAGE", "INVALID_TIMESTAMP", "MESSAGE_TOO_LARGE", "RECORD_LIST_TOO_LARGE",
		"OFFSET_METADATA_TOO_LARGE", "INVALID_COMMIT_OFFSET_SIZE",
		// A missing permission
		"TOPIC_AUTHORIZATION_FAILED", "GROUP_AUTHORIZATION_FAILED", "CLUSTER_AUTHORIZATION_FAILED",
		"TRANSACTIONAL_ID_AUTHORIZATION_FAILED", "DELEGATION_TOKEN_AUTHORIZATION_FAILED", "SASL_AUTHENTICATION_FAILED",
	}

	rejections = []KafkaError{
		"GROUP_AUTHORIZATION_FAILED", "TOPIC_AUTHORIZATION_FAILED", "NOT_ENOUGH_REPLICAS", "POLICY_VIOLATION", "TOPIC_DELETION_DISABLED",
	}
)

// Cause returns who is responsible if a broker keeps giving the error.
func (e KafkaError) Cause() Cause {
	switch {
	case slices.Contains(brokerErrors, e):
		return Broker
	case slices.Contains(clientErrors, e):
		return Client
	}
	return Unclear
}

// PromisesNoEffect reports whether the request certainly changed nothing. After any other error the outcome of a write
// is unknown: a deposed leader may answer NOT_LEADER_OR_FOLLOWER even after it has written.
func (e KafkaError) PromisesNoEffect() bool { return slices.Contains(rejections, e) }

// kafkaErrors is indexed by the result of squeeze.
var kafkaErrors = func() map[string]KafkaError {
	index := map[string]KafkaError{}
	for _, name := range kafkaErrorNames {
		index[squeeze(name)], index[squeeze(name)+"exception"] = KafkaError(name), KafkaError(name)
	}
	for alias, name := range kafkaErrorAliases {
		index[squeeze(alias)] = KafkaError(name)
	}
	return index
}()

// KafkaErrorNamed returns the error that a text names, or "". The text may be what a client prints: a description may
// follow a colon, and a Java exception may have its package, and be wrapped in others.
func KafkaErrorNamed(text string) KafkaError {
	for part := range strings.SplitSeq(text, ":") {
		name := strings.TrimSpace(part[strings.LastIndexByte(part, '.')+1:])
		if e, known := kafkaErrors[squeeze(name)]; known || !isException(name) {
			return e
		}
	}
	return ""
}

// isException reports whether a text begins with the name of a Java exception.
func isException(text string) bool {
	name, _, _ := strings.Cut(text, ":")
	return strings.HasSuffix(name, "Exception") && !strings.Contains(name, " ")
}

// KafkaErrorNumbered returns the error whose code is the text, or "" if that is no valid code.
func KafkaErrorNumbered(text string) KafkaError {
	switch code, err := strconv.ParseInt(Integral(text), 10, 16); {
	case err != nil || code < -1:
		return ""
	case int(code)+1 < len(kafkaErrorNames):
		return KafkaError(kafkaErrorNames[code+1])
	default:
		return KafkaError("error code " + strconv.FormatInt(code, 10))
	}
}
