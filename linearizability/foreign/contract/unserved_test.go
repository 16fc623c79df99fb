package contract

import "testing"

func TestLifeThatServesNoRecord(t *testing.T) {
	const (
		second   = "calm / Produce payloads=a;b;c position=0 / consume at=0 records=0=a;1=b;2=c / DeleteTopics / CreateTopics / Produce payloads=x;y position=0"
		third    = "DeleteTopics / CreateTopics / Produce payloads=z position=0 / consume at=0 records=0=z"
		unserved = "undecided: no poll returned any of the acknowledged messages, such as y"
	)
	assertResults(t, find(t, "kafka", "short-polls"), second, map[string]string{
		third:                     "pass",
		"consume at=0 / " + third: "undecided: short-polls excuses every one",
		"consume at=0 code=REQUEST_TIMED_OUT / " + third:                       unserved,
		"consume at=0 code=KAFKA_STORAGE_ERROR / DeleteTopics":                 unserved,
		thrice("consume at=0 code=UNKNOWN_TOPIC_ID / ") + third:                unserved,
		thrice("consume at=3 / ") + third:                                      unserved,
		thrice("consume at=3 records=? / ") + third:                            unserved,
		thrice("consume at=3 code=UNKNOWN_TOPIC_ID / ") + third:                unserved,
		thrice("consume at=0 code=6 / ") + "Fetch at=1 records=1=y / " + third: "pass",

		// The consumer needs a moment to find the new topic.
		"consume at=0 code=UNKNOWN_TOPIC_ID / " + third: "pass",
		"consume at=3 / " + third:                       "pass",
		// A removal follows before the consumer can ask again.
		"Fetch at=0 code=6 / DeleteRecords at=2 / " + third:              "pass",
		thrice("Fetch at=0 code=6 / ") + "DeleteRecords at=2 / " + third: unserved,
		// Nobody asks for a message that the log still has.
		thrice("Fetch at=2 / ") + third:                                  "pass",
		thrice("Fetch at=3 code=1 / ") + third:                           "pass",
		"DeleteRecords at=2 / " + thrice("Fetch at=0 code=6 / ") + third: "pass",
		"DeleteRecords at=1 / " + thrice("Fetch at=0 code=6 / ") + third: unserved,
		// A fault or the deletion explains the failures.
		"kill process=nemesis / " + thrice("consume at=0 code=6 / ") + "calm / " + third: "pass",
		"consume at=0 code=3 return=999 / " + third:                                      "pass",
	})
}

func TestTopicThatServesNoRecord(t *testing.T) {
	const written = "Produce payloads=a position=0 topic=good / Fetch at=0 records=0=a topic=good / Produce payloads=b position=0 topic=bad"
	assertResults(t, find(t, "kafka"), written, map[string]string{
		"Fetch at=0 code=6 topic=bad / Fetch at=1 topic=bad":             "undecided: such as b",
		"Fetch at=0 records=? topic=bad / Fetch at=1 topic=bad":          "undecided: has no recorded result",
		"Fetch at=0 code=3 topic=bad / DeleteTopics topic=bad":           "undecided: such as b",
		"Fetch at=0 code=6 topic=bad / Fetch at=0 records=0=b topic=bad": "pass",
		"Fetch at=1 topic=bad": "pass",
	})
	// The history records the new topic as another partition.
	assertResults(t, find(t, "kafka"), "Produce payloads=a position=0 / Fetch at=0 code=6", map[string]string{
		"recreate-topic partition=1 / Produce payloads=b position=0 partition=1 / Fetch at=0 records=0=b partition=1": "undecided: such as a",
	})
}

func TestWriteOfUnknownOutcomeReachesALaterLife(t *testing.T) {
	const (
		recreated = "DeleteTopics / CreateTopics / settled / "
		before    = "Produce payloads=a position=0 / Fetch at=0 records=0=a / Produce payloads=u code=REQUEST_TIMED_OUT / " + recreated + recreated + "calm"
	)
	assertResults(t, find(t, "kafka"), before, map[string]string{
		"Produce payloads=b position=0 / Fetch at=0 records=0=b":     "pass",
		"Produce payloads=b position=1 / Fetch at=1 records=1=b":     "pass",
		"Produce payloads=b position=1 / Fetch at=0 records=0=u;1=b": "pass",
		"Produce payloads=b position=2 / Fetch at=2 records=2=b":     "fail",
	})
}
