package operation

import "purgelab/model/op"

// The names of requests, which are the values of Op.F. docs/history.md describes each request.
const (
	Append         = "append"
	Poll           = "poll"
	StoreBookmark  = "store-bookmark"
	DeleteBookmark = "delete-bookmark"
	GetBookmark    = "get-bookmark"
	ListOffsets    = "list-offsets"
	DeleteRecords  = "delete-records"
	Purge          = "purge"
	// Settle acknowledges delivered messages of a queue, and Return requeues them.
	Settle = "settle"
	Return = "return"
	// CreateConsumer creates a consumer that starts at Ask.At or, if that is nil, at Ask.Which.
	CreateConsumer = "create-consumer"
	DeleteConsumer = "delete-consumer"
	// SeekConsumer makes a consumer forget its deliveries and continue at Ask.At.
	SeekConsumer = "seek-consumer"
	// RecreateTopic deletes the topic and creates it again, and both are complete at its reply. A history may record
	// the new topic as another partition, whose first operation this is.
	RecreateTopic = "recreate-topic"
	// DeleteTopic deletes the topic, with its messages and its consumers' positions.
	DeleteTopic = "delete-topic"
	// CreateTopic creates the topic if it is absent, and otherwise changes nothing.
	CreateTopic = "create-topic"
	// DeleteMessage removes the message at Ask.At. EraseMessage also overwrites it on disk.
	DeleteMessage = "delete-message"
	EraseMessage  = "erase-message"
	// Count asks for the number of stored messages. With Ask.Key it asks for those that the consumer has
	// yet to get, and for the position of the newest one that it has got or passed. A queue counts its ready
	// messages, and a Pulsar subscription those that it has not acknowledged.
	Count = "count"
	// EndTransaction commits or aborts the appends and the bookmarks with its Ask.Transaction, in every partition.
	EndTransaction = "end-transaction"
	// Register opens a client session, and NewIncarnation starts a new incarnation of a partition.
	Register       = "register"
	NewIncarnation = "new-incarnation"
)

// NewConsumer is the key of a poll that creates a consumer at its start, reads with it, and deletes it.
const NewConsumer = "new"

// The features that the rows of Kinds need from a broker.
const (
	FeaturePollOffset     Feature = "poll-offset"
	FeaturePollFirst      Feature = "poll-first"
	FeaturePollLast       Feature = "poll-last"
	FeaturePollTimestamp  Feature = "poll-timestamp"
	FeaturePollNext       Feature = "poll-next"
	FeatureAutoCommit     Feature = "auto-commit"
	FeatureAcks           Feature = "acks"
	FeatureNaks           Feature = "naks"
	FeatureBookmarks      Feature = "bookmarks"
	FeatureDeleteBookmark Feature = DeleteBookmark
	FeatureListOffsets    Feature = ListOffsets
	FeatureTimestamps     Feature = "timestamps"
	FeatureDeleteRecords  Feature = DeleteRecords
	FeaturePurge          Feature = Purge
	FeaturePurgeSubject   Feature = "purge-subject"
	FeaturePurgeBelow     Feature = "purge-below"
	FeaturePurgeKeep      Feature = "purge-keep"
	FeaturePurgeKey       Feature = "purge-key" // a purge clears the backlog of one consumer
	FeatureSessions       Feature = "sessions"  // clients number their mutations and retry them
	FeatureCreateConsumer Feature = CreateConsumer
	FeatureCreateAtEnd    Feature = "create-at-end"
	FeatureDeleteConsumer Feature = DeleteConsumer
	FeatureSeekConsumer   Feature = SeekConsumer
	FeatureRecreateTopic  Feature = RecreateTopic
	FeatureSubjects       Feature = "subjects"      // messages have subjects, by which requests can filter
	FeatureProducerTime   Feature = "producer-time" // an append sets the timestamp of its message
	FeatureNewConsumers   Feature = "new-consumers" // a poll with a key and a start is the first one of a new consumer
	FeatureCreateTopic    Feature = CreateTopic
	FeatureDeleteTopic    Feature = DeleteTopic // only recorded histories have it; no adapter offers it
	FeatureDeleteMessage  Feature = DeleteMessage
	FeatureEraseMessage   Feature = EraseMessage
	FeatureRollup         Feature = "rollup"
	FeatureDedupID        Feature = "dedup-id"
	FeatureCount          Feature = Count
	FeatureCountPending   Feature = "count-pending"
	FeatureTombstones     Feature = "tombstones"
	FeatureTransactions   Feature = "transactions"
	FeatureCommitWithin   Feature = "commit-within-transaction" // only recorded histories have it
	FeatureNegativeCutoff Feature = "negative-cutoff"           // the adapter passes on a cutoff below -1; no row needs it
)

const (
	logs      = Restart | Continue | Kafka | Iggy
	streams   = NATS | Pulsar | Redis
	contracts = logs | streams | RabbitMQ
	// rising are the logs whose offsets never restart.
	rising = Continue | Kafka
)

// bySubject is the option of the requests that publish to a subject or filter by one.
var bySubject = Option{Field: FieldSubject, Need: Need{Feature: FeatureSubjects, Declared: true}}

// byNewConsumer is the option of the polls that say where they begin.
var byNewConsumer = Option{Field: FieldKey, Need: declared(FeatureNewConsumers)}

// byIsolation is the option of the reads that can leave out uncommitted messages.
var byIsolation = Option{Field: FieldIsolation, Contracts: rising, Ignorable: true, Need: Need{Feature: FeatureTransactions}}

// Kinds is the table of requests. The order of its rows is the order in which a varied probe draws
// the features to omit, so a new row goes last.
//
// The lists of functions, the field checks of histories, scripts and adapters, and the values of --without derive from
// the rows. A new kind of request also needs:
//
//  1. a step in the models of the contracts that define it, in model/broker;
//  2. a case in the generators: linearizability/internal/shortscript, and probe/internal/traffic for random probes;
//  3. a translation in each adapter that offers its feature.
var Kinds = []Kind{
	{
		F: Append, Required: FieldPayloads, Writes: true, Contracts: contracts,
		Options: []Option{
			bySubject, {Field: FieldAtTime, Need: Need{Feature: FeatureProducerTime}},
			{Field: FieldRollup, Contracts: NATS, Need: declared(FeatureRollup)},
			{Field: FieldDedupID, Contracts: NATS | Kafka, Need: declared(FeatureDedupID)},
			{Field: FieldTombstone, Contracts: rising | Pulsar, Need: Need{Feature: FeatureTombstones}},
			{Field: FieldTransaction, Contracts: rising, Need: Need{Feature: FeatureTransactions}},
		},
	}, {
		F: Poll, Strategy: op.AtOffset, Required: FieldAt, Optional: FieldStrategy | FieldMax, Contracts: contracts,
		Need: declared(FeaturePollOffset), Options: []Option{bySubject, byNewConsumer, byIsolation},
	}, {
		F: Poll, Strategy: op.First, Optional: FieldStrategy | FieldMax, Contracts: contracts,
		Need: declared(FeaturePollFirst), Options: []Option{bySubject, byNewConsumer, byIsolation},
	}, {
		F: Poll, Strategy: op.Last, Optional: FieldStrategy | FieldMax, Contracts: contracts,
		Need: declared(FeaturePollLast), Options: []Option{bySubject, byNewConsumer, byIsolation},
	}, {
		F: Poll, Strategy: op.AtTimestamp, Optional: FieldStrategy | FieldMax | FieldAtTime, Contracts: contracts,
		Need: declared(FeaturePollTimestamp), Options: []Option{bySubject, byNewConsumer, byIsolation},
	}, {
		F: Poll, Strategy: op.Next, Required: FieldKey, Optional: FieldStrategy | FieldMax, Writes: true, Contracts: contracts,
		Need: declared(FeaturePollNext), Options: []Option{bySubject, {Field: FieldAutoCommit, Need: declared(FeatureAutoCommit)}, byIsolation},
	}, {
		F: Settle, Required: FieldKey | FieldPayloads, Writes: true, Contracts: streams | RabbitMQ,
		Need: declared(FeatureAcks),
	}, {
		F: Return, Required: FieldKey | FieldPayloads, Writes: true, Contracts: NATS | Pulsar | RabbitMQ,
		Need: Need{Feature: FeatureNaks, ImpliedBy: FeatureAcks, Omittable: true},
	}, {
		F: StoreBookmark, Required: FieldKey | FieldAt, Writes: true, Contracts: logs | NATS | Pulsar,
		Need:    declared(FeatureBookmarks),
		Options: []Option{{Field: FieldTransaction, Contracts: rising, Need: Need{Feature: FeatureCommitWithin}}},
	}, {
		F: GetBookmark, Required: FieldKey, Contracts: logs,
		Need: declared(FeatureBookmarks),
	}, {
		F: DeleteBookmark, Required: FieldKey, Writes: true, Contracts: logs,
		Need: declared(FeatureDeleteBookmark),
	}, {
		F: ListOffsets, Optional: FieldWhich, Contracts: logs | NATS | Pulsar,
		Need: declared(FeatureListOffsets), Options: []Option{byIsolation},
	}, {
		F: ListOffsets, ByTime: true, Optional: FieldWhich | FieldAtTime, Contracts: logs | NATS | Pulsar,
		Need: declared(FeatureTimestamps), Options: []Option{byIsolation},
	}, {
		F: DeleteRecords, Required: FieldAt, Writes: true, Contracts: logs,
		Need: declared(FeatureDeleteRecords),
	}, {
		F: Purge, Writes: true, Contracts: contracts,
		Need: declared(FeaturePurge), Options: []Option{
			{Field: FieldSubject, Narrows: true, Contracts: NATS | Redis, Need: Need{Feature: FeaturePurgeSubject, ImpliedBy: FeatureSubjects, Omittable: true}},
			{Field: FieldAt, Narrows: true, Contracts: NATS | Redis, Need: declared(FeaturePurgeBelow).impliedBy(FeatureSubjects)},
			{Field: FieldKeep, Narrows: true, Contracts: NATS | Redis, Need: declared(FeaturePurgeKeep).impliedBy(FeatureSubjects)},
			{Field: FieldKey, Narrows: true, Contracts: Pulsar, Ignorable: true, Need: declared(FeaturePurgeKey)},
		},
	}, {
		F: Register, Writes: true, ReplicaOnly: true, Contracts: contracts,
		Need: Need{Feature: FeatureSessions, Omittable: true},
	}, {
		F: NewIncarnation, Optional: FieldMayLose, Writes: true, ReplicaOnly: true, Contracts: Restart | Continue,
	}, {
		F: CreateConsumer, Required: FieldKey, Optional: FieldAt, Writes: true, NamesFault: true, Contracts: NATS,
		Need:    Need{Feature: FeatureCreateConsumer, ImpliedBy: FeatureDeleteConsumer},
		Options: []Option{{Field: FieldWhich, Need: Need{Feature: FeatureCreateAtEnd}}},
	}, {
		F: DeleteConsumer, Required: FieldKey, Writes: true, NamesFault: true, Contracts: NATS,
		Need: declared(FeatureDeleteConsumer),
	}, {
		F: SeekConsumer, Required: FieldKey | FieldAt, Writes: true, NamesFault: true, Contracts: NATS,
		Need: declared(FeatureSeekConsumer),
	}, {
		F: RecreateTopic, Writes: true, NamesFault: true, Contracts: contracts &^ Pulsar,
		Need: Need{Feature: FeatureRecreateTopic, Declared: true},
	}, {
		F: CreateTopic, Writes: true, NamesFault: true, Contracts: contracts,
		Need: declared(FeatureCreateTopic),
	}, {
		F: DeleteMessage, Required: FieldAt, Writes: true, Contracts: NATS | Redis,
		Need: declared(FeatureDeleteMessage),
	}, {
		F: EraseMessage, Required: FieldAt, Writes: true, Contracts: NATS,
		Need: declared(FeatureEraseMessage),
	}, {
		F: Count, Contracts: contracts &^ Kafka,
		Need: declared(FeatureCount), Options: []Option{
			{Field: FieldSubject, Contracts: NATS | Redis, Need: bySubject.Need},
			{Field: FieldKey, Narrows: true, Contracts: streams, Need: declared(FeatureCountPending)},
		},
	}, {
		F: DeleteTopic, Writes: true, NamesFault: true, Contracts: contracts &^ Pulsar,
		Need: Need{Feature: FeatureDeleteTopic},
	}, {
		F: EndTransaction, Required: FieldTransaction | FieldCommitted, Writes: true, NamesFault: true, Contracts: rising,
		Need: Need{Feature: FeatureTransactions},
	},
}
