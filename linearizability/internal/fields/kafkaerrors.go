package fields

import (
	"slices"

	"purgelab/model/operation"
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

// KafkaError is the name of an error of Kafka's protocol, such as NOT_LEADER_OR_FOLLOWER. For a number or a client's
// error that Kafka 4.4.0 does not define, it is the history's own text.
type KafkaError string

// The errors that the checker compares with the state of the log.
const (
	KafkaSuccess    KafkaError = "NONE"
	KafkaOutOfRange KafkaError = "OFFSET_OUT_OF_RANGE"
)

// The errors for a topic that does not exist.
const (
	KafkaUnknownTopic   KafkaError = "UNKNOWN_TOPIC_OR_PARTITION"
	KafkaUnknownTopicID KafkaError = "UNKNOWN_TOPIC_ID"
)

var (
	produces = []string{operation.Append}
	reads    = []string{operation.Poll, operation.ListOffsets}
	// A producer commits offsets within its transaction, and a consumer's poll reports the errors of its group.
	ofProducers = []string{operation.Append, operation.StoreBookmark}
	ofGroups    = []string{operation.StoreBookmark, operation.GetBookmark, operation.Poll}
)

// causes says who is responsible for an error in the reply to a request. The cause of any other pair is Unclear. The names
// in parentheses are those of apache/kafka at 1eb7644.
var causes = []struct {
	cause    Cause
	requests []string // nil stands for all
	errors   []KafkaError
}{
	// The broker has met an exception that has no code (Errors.forException).
	{Broker, nil, []KafkaError{"UNKNOWN_SERVER_ERROR"}},
	// It has lost a producer's sequence number (ProducerAppendInfo.checkSequence). The checker verifies that none was skipped.
	{Broker, produces, []KafkaError{"OUT_OF_ORDER_SEQUENCE_NUMBER"}},
	// A read sends no record, so the corrupt one is in the log (FileLogInputStream.nextBatch).
	{Broker, reads, []KafkaError{"CORRUPT_MESSAGE"}},

	// The records are invalid (UnifiedLog.analyzeAndValidateRecords, LogValidator).
	{Client, produces, []KafkaError{"INVALID_RECORD", "CORRUPT_MESSAGE", "INVALID_TIMESTAMP", "MESSAGE_TOO_LARGE", "RECORD_LIST_TOO_LARGE"}},
	// The producer is fenced (ProducerAppendInfo, TransactionCoordinator).
	{Client, ofProducers, []KafkaError{"PRODUCER_FENCED", "INVALID_PRODUCER_EPOCH", "INVALID_PRODUCER_ID_MAPPING"}},
	// The consumer is no longer a member of its group (ClassicGroup, ConsumerGroup).
	{Client, ofGroups, []KafkaError{"UNKNOWN_MEMBER_ID", "ILLEGAL_GENERATION", "FENCED_INSTANCE_ID", "FENCED_MEMBER_EPOCH", "STALE_MEMBER_EPOCH"}},
	// The commit is too large (OffsetMetadataManager, GroupMetadataManager).
	{Client, []string{operation.StoreBookmark}, []KafkaError{"OFFSET_METADATA_TOO_LARGE", "INVALID_COMMIT_OFFSET_SIZE"}},
	// The group still reads the topic (OffsetMetadataManager.deleteOffsets).
	{Client, []string{operation.DeleteBookmark}, []KafkaError{"GROUP_SUBSCRIBED_TO_TOPIC"}},
	// The cluster forbids the request (ControllerApis.deleteTopics), or the new topic is invalid (ReplicationControlManager).
	{Client, []string{operation.DeleteTopic}, []KafkaError{"TOPIC_DELETION_DISABLED"}},
	{Client, []string{operation.CreateTopic}, []KafkaError{"POLICY_VIOLATION", "INVALID_CONFIG", "INVALID_PARTITIONS", "INVALID_TOPIC_EXCEPTION"}},
	// A permission is missing (KafkaApis).
	{Client, nil, []KafkaError{
		"TOPIC_AUTHORIZATION_FAILED", "GROUP_AUTHORIZATION_FAILED", "CLUSTER_AUTHORIZATION_FAILED",
		"TRANSACTIONAL_ID_AUTHORIZATION_FAILED", "DELEGATION_TOKEN_AUTHORIZATION_FAILED", "SASL_AUTHENTICATION_FAILED",
	}},
}

// rejections are the errors that a broker gives before it changes anything.
var rejections = []KafkaError{
	"GROUP_AUTHORIZATION_FAILED", "TOPIC_AUTHORIZATION_FAILED", "NOT_ENOUGH_REPLICAS", "POLICY_VIOLATION", "TOPIC_DELETION_DISABLED",
}

// validations are the errors that a broker gives to one attempt of a request before it writes (UnifiedLog.append,
// OffsetMetadataManager.commitOffset and deleteOffsets). So are those for which the client is responsible.
var validations = map[string][]KafkaError{
	operation.Append: {
		"OUT_OF_ORDER_SEQUENCE_NUMBER", "UNKNOWN_PRODUCER_ID", "INVALID_TXN_STATE", "INVALID_REQUIRED_ACKS", "INVALID_TOPIC_EXCEPTION",
		"UNSUPPORTED_COMPRESSION_TYPE", "UNSUPPORTED_FOR_MESSAGE_FORMAT",
	},
	operation.StoreBookmark:  {"GROUP_ID_NOT_FOUND", "INVALID_GROUP_ID"},
	operation.DeleteBookmark: {"INVALID_GROUP_ID"},
}

// Cause returns who is responsible if a broker keeps giving the error to the request f.
func (e KafkaError) Cause(f string) Cause {
	for _, row := range causes {
		if slices.Contains(row.errors, e) && (row.requests == nil || slices.Contains(row.requests, f)) {
			return row.cause
		}
	}
	return Unclear
}

// PromisesNoEffect reports whether the attempt that got the error certainly changed nothing. After any other error the
// outcome of a write is unknown: a deposed leader may answer NOT_LEADER_OR_FOLLOWER even after it has written.
func (e KafkaError) PromisesNoEffect() bool { return slices.Contains(rejections, e) }

// hasNoEffect reports whether the write f certainly changed nothing. If a client has thrown the error, it is that of the
// last attempt, and an earlier one may have stored the records (Sender.canRetry) or the commit. A broker
// repeats a deletion that it has forwarded if the controller changes (NodeToControllerChannelManager), so no error that
// says the topic is missing shows that the deletion had no effect.
func (e KafkaError) hasNoEffect(f string, thrown bool) bool {
	switch missing := e == KafkaUnknownTopic || e == KafkaUnknownTopicID; {
	case f == operation.Append && thrown:
		return false
	case missing && f == operation.StoreBookmark: // the broker looks the topic up first
		return !thrown
	case !thrown && validations[f] != nil && (slices.Contains(validations[f], e) || e.Cause(f) == Client):
		return true
	}
	return e.PromisesNoEffect()
}
