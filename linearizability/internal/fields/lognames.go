package fields

import (
	"regexp"
	"slices"
	"strings"
)

// LogRole says whether a field that the format does not otherwise define tells one log from another.
type LogRole uint8

const (
	Unrelated LogRole = iota
	// MayNameLog is the role of a field such as shard or tenant, which also has other uses.
	MayNameLog
	// MayNameTopic is the role of a field such as name, which is taken for unrelated if another one names the topic.
	MayNameTopic
	// NamesTopic is the role of topic, stream and queue, and of their names and IDs.
	NamesTopic
)

var (
	topicField = regexp.MustCompile(`^(topic|stream|queue)(name|id|uuid)?$`)
	// logField matches the end of a name whose words are joined by underscores. A short noun must be a whole word,
	// because backlog is no log.
	logField = regexp.MustCompile(`(topic|stream|queue|partition|shard|namespace|tenant|vhost|virtual_?host|cluster|ledger|journal|channel|` +
		`destination|exchange|bucket|database|keyspace|collection|mailbox|(^|_)(log|wal|tp|ntp|part|db|ns|q|dest|table|feed|hub))` +
		`(e?s)?(_?(name|id|uuid|no|nr|num|number|index|idx|key|path|dir|url|uri|arn))?$`)
	wordStart = regexp.MustCompile(`([a-z0-9])([A-Z])`)
)

// RoleOf returns the role of a field's name.
func RoleOf(name string) LogRole {
	words := strings.ReplaceAll(CanonicalName(wordStart.ReplaceAllString(name, "${1}_$2")), ".", "_")
	switch {
	case topicField.MatchString(strings.ReplaceAll(words, "_", "")):
		return NamesTopic
	case logField.MatchString(words), slices.ContainsFunc([]string{"topic", "stream"}, func(noun string) bool { return resembles(words, noun) }):
		return MayNameLog
	case slices.Contains([]string{"name", "resource", "entity"}, words):
		return MayNameTopic
	}
	return Unrelated
}

// Noun is what a field that names topics calls them. If a history has several, the lowest is the likeliest to name its logs.
type Noun int

const (
	Topic Noun = iota
	Stream
	Queue
)

// NounOf returns the noun of a field whose role is NamesTopic.
func NounOf(name string) Noun {
	switch name = squeeze(name); {
	case strings.HasPrefix(name, "stream"):
		return Stream
	case strings.HasPrefix(name, "queue"):
		return Queue
	}
	return Topic
}
