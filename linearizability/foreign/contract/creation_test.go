package contract

import "testing"

// Until the broker has settled, its lag explains why a new topic is missing.
func TestTopicThatIsMissingAfterItsCreation(t *testing.T) {
	const missing = " code=UNKNOWN_TOPIC_OR_PARTITION process=new"
	assertResults(t, find(t, "kafka"), usedTopic+" / DeleteTopics", map[string]string{
		"CreateTopics / settled / ListOffsets at_time=-1" + missing:      "undecided: this creation took effect",
		"CreateTopics / settled / DeleteRecords at=0" + missing:          "undecided: this creation took effect",
		"CreateTopics / settled / OffsetCommit key=g at=0" + missing:     "undecided: this creation took effect",
		"CreateTopics / ListOffsets at_time=-1" + missing:                "pass",
		"settled / CreateTopics / ListOffsets at_time=-1" + missing:      "pass",
		"CreateTopics / ListOffsets at_time=-1" + missing + " / settled": "pass",

		"CreateTopics / settled / ListOffsets at_time=-1" + missing + " / ListOffsets at_time=-1 position=0": "pass",
	})
}
