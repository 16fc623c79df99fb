package kafkarecord

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/linearizability/verdict"
)

// expected returns the verdict of a cell of the matrix of false replies. Unless that is a failure, a correct Kafka can give
// the same replies, and the reason names the line of Apache Kafka 4.4.0 that says so.
func expected(c cell) (verdict.Verdict, string) {
	is := func(some ...falsification) bool { return slices.Contains(some, c.falsification) }
	isConfig := c.key == kmsg.AlterConfigs || c.key == kmsg.IncrementalAlterConfigs
	isAbort := c.key == kmsg.InitProducerID || c.key == kmsg.WriteTxnMarkers || c.key == kmsg.EndTxn && c.fate == aborts
	isOverdue := c.key == kmsg.EndTxn && (c.fate == isFenced || c.fate == timesOut)
	// No attempt of such a write may have the falsified effect, whatever its reply.
	isVoid := isOverdue || c.key == kmsg.TxnOffsetCommit && c.fate != commits
	// The broker must recognize a late attempt of these by its sequence number, or by its transaction.
	isOrdered := c.key == kmsg.Produce || c.key == kmsg.EndTxn || isVoid
	hasValue := c.key == kmsg.Produce || c.key == kmsg.DeleteRecords
	switch {
	case c.delivery == unanswered && (is(ignored, misstated) || is(refused) && !isVoid):
		return verdict.Pass, "docs/design/design.md:191: without a reply, a write may have taken effect or not"
	case c.delivery == retried && !isVoid && (is(refused) || is(misstated) && !hasValue):
		return verdict.Pass, "docs/design/design.md:191: the first attempt may have taken effect"
	case c.delivery == unanswered && !isOrdered && !isConfig && (is(late) || is(twice) && c.key == kmsg.TxnOffsetCommit):
		return verdict.Pass, "docs/design/protocol.md:45: an attempt without a reply may follow the requests of other connections"
	case c.delivery == retried && is(late, twice) && !isOrdered && !isConfig && c.key != kmsg.InitProducerID && !(c.key == kmsg.DeleteTopics && is(twice)):
		return verdict.Pass, "docs/design/protocol.md:45: the first attempt may follow the requests of other connections"
	case c.key == kmsg.CreateTopics && (is(refused, late, twice, misstated) || is(early) && c.delivery == unanswered):
		return verdict.Pass, "ServerLogConfigs.java:151: a broker creates a topic that a client names"
	case c.key == kmsg.DeleteTopics && is(late):
		return verdict.Undecided, "BrokerMetadataPublisher.scala:148: a broker applies a deletion late, and the script ends before it shows a new topic"
	case c.key == kmsg.TxnOffsetCommit && isVoid && is(ignored, misstated):
		return verdict.Pass, "OffsetMetadataManager.java:1255: only a commit marker gives a transaction's offsets an effect"
	case c.key == kmsg.EndTxn && !isOverdue && is(late), c.key == kmsg.WriteTxnMarkers && is(late):
		return verdict.Pass, "TransactionCoordinator.scala:677: a marker may follow the reply"
	case isAbort && is(refused, early, twice, misstated):
		return verdict.Pass, "TransactionCoordinator.scala:288: a producer that is not recorded may take the ID, which aborts the transaction and raises the epoch"
	}
	return verdict.Fail, ""
}
