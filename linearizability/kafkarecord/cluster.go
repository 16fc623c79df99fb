package kafkarecord

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"purgelab/model/broker"
)

// topicID is the ID that Kafka gives each creation of a topic. It is zero in a request that has the name.
type topicID = [16]byte

// cluster is what the recorder has learned from requests and replies.
type cluster struct {
	topics map[string]*topic
	byID   map[topicID]*topic
	// replicated is set if a partition may have several replicas.
	replicated bool
	// rebatches is set once a broker has returned a write in other batches than it was sent in.
	rebatches bool
	// groups holds the partitions in which a request has named the commit of a group.
	groups map[string][]*partition
	// commitMillis is how long the brokers keep a commit at least.
	commitMillis int64
	// joined holds the time at which each member has joined its group as a new one.
	joined map[member]int64
	// sessions holds the fetch sessions of all brokers.
	sessions map[sessionID]*fetchSession
	// shares holds the topics of each share group, with nil once it has got a record.
	shares map[string]map[*topic]*starving
	// undescribed holds the topics whose settings the watcher must ask for, with the time of their last change.
	undescribed map[*topic]int64
	// brokers is the highest number of brokers that a reply has listed, and someBroker the ID of one.
	brokers    int
	someBroker int32
	// lostBroker is set if a reply has listed fewer, and missesBroker if the last one has.
	lostBroker, missesBroker bool
	// disturbedAt is the last time at which a broker was seen to go, or a leader to change, or 0.
	disturbedAt int64
	// replicas numbers the brokers that have served a Fetch.
	replicas map[string]int
	// transactions holds the open ones. usedTransactions is set once a topic or a group may have a marker.
	transactions     map[producerEpoch]*transaction
	usedTransactions bool
	// fenced holds the transactions that a newer producer has aborted, and timeouts the timeout of each transactional ID.
	fenced   map[producerEpoch]*transaction
	timeouts map[string]transactionTimeout
	// lastLoss is the last way in which a broker has refused or ended a connection, or nil.
	lastLoss error
	// changedLeader is set if the leader of any partition has changed.
	changedLeader bool
	// brokerErred is set if a broker has given an error that only a fault can excuse.
	brokerErred bool
	// deletedTopic is set if a request may have deleted one.
	deletedTopic bool
}

func newCluster() cluster {
	return cluster{
		topics: map[string]*topic{}, byID: map[topicID]*topic{}, transactions: map[producerEpoch]*transaction{}, groups: map[string][]*partition{},
		commitMillis: defaultCommitMillis, joined: map[member]int64{}, sessions: map[sessionID]*fetchSession{}, undescribed: map[*topic]int64{},
		shares: map[string]map[*topic]*starving{}, replicas: map[string]int{},
		fenced: map[producerEpoch]*transaction{}, timeouts: map[string]transactionTimeout{},
	}
}

// topic stands for all topics that have had one name.
type topic struct {
	name       string
	partitions map[int32]*partition
	// used is set if the history has an operation of the topic, and addressed once a request other than a deletion names it.
	used, addressed bool
	// internal marks a topic that the brokers write themselves. It is not recorded.
	internal bool
	// id is the newest one, and retired holds those of deleted topics.
	id      topicID
	retired map[topicID]bool
	// deletions counts the requests that may have deleted the topic, and deletedAt is the last call or return of one.
	deletions int
	deletedAt int64
	// goneAt is the time of the last reply that acknowledged a deletion, or 0.
	goneAt int64
	// goneMillis is the wall clock at the call of that deletion.
	goneMillis int64
	// exists is set if a reply has shown the topic, and no request can have deleted it since.
	exists bool
	// changedAt is the time of the last reply that acknowledged its deletion or creation.
	changedAt int64
	// marked is set once it may have the marker of a transaction.
	marked bool
	// changedLeader is set if the leader of a partition has changed, and unknownCut if a DeleteRecords has an unknown outcome.
	changedLeader, unknownCut bool
	// expired is set if the start of a log has moved further than a DeleteRecords explains.
	expired bool
	topicSettings
	// allowances and unchecked hold what its events have declared. events holds those that wait for its first operation.
	allowances []broker.Allowance
	unchecked  []string
	events     []byte
	// missed is an error after which the history may lack a write to it, or "".
	missed string
}

// partition holds what the rules need to know of a partition. Its size does not depend on the records.
type partition struct {
	topic *topic
	index int32
	// label is the JSON that names it in a line.
	label   string
	commits map[string]*commit // by group
	// earlier is an offset below which all records are from before the recording.
	earlier int64
	// lowestEnd is the lowest end that the history has, or wholeLog. A pass must know who has written the records above it.
	lowestEnd int64
	// written is set once a Produce has been sent. soleWriter is its connection, until another one writes or reads.
	written    bool
	soleWriter *connection
	// writtenAt is the last call or return of a Produce. The recorder has read all that was acknowledged by readAt.
	writtenAt, readAt int64
	// sent counts the records of every Produce, and answered those with a certain outcome. No topic since the last
	// deletion can have got sentToDeleted of them.
	sent, answered, sentToDeleted int64
	// deletedEnd is an end that the last deleted topic had reached.
	deletedEnd int64
	// cuts counts the open DeleteRecords, and cutAt is the return of the last.
	cuts  int
	cutAt int64
	// cutoff is the highest offset up to which any of them may have deleted.
	cutoff int64
	// cutFailed is set if the last of them got no reply, or an error of the broker's own.
	cutFailed bool
	// unreplicated holds the appends that only the leader has acknowledged; see produce.go.
	unreplicated []unreplicated
	// unacknowledged holds those with acks=0. acknowledgedUntil is the highest timestamp of any other, up to which a record
	// may equal one of theirs.
	unacknowledged    unacknowledged
	acknowledgedUntil int64
	withheld          stalls
	// transactional and tombstones are set once a write has had such a record.
	transactional, tombstones bool
	// memberships holds its transactions that may be open, and endedAt is the last acknowledgement of an end.
	memberships []*membership
	endedAt     int64
	life
}

// life is the part of a partition that a new topic does not inherit.
type life struct {
	// start and end are the highest bounds of the log that replies have shown.
	start, end int64
	// returned is an offset below which the history has a read of every record of the recording that the log holds.
	returned int64
	// servedBy is the broker that has last served it, and writtenBy the one that has last acknowledged a write. Either may be "".
	servedBy, writtenBy string
	// firstWrittenAt is the time at which a write at offset 0 was acknowledged, or 0.
	firstWrittenAt int64
	// electedAt is the time at which the recorder has last learned of a new leader.
	electedAt int64
	// leader and epoch are from the metadata, if hasLeader is set.
	leader, epoch int32
	hasLeader     bool
	// moved is set once the leader has changed, or two brokers have served it. A reply may then be from a replica that lags.
	moved bool
}

// internalTopics are written by Kafka's coordinators.
var internalTopics = []string{"__consumer_offsets", "__transaction_state", "__share_group_state"}

// topicOf returns the topic that a request or a reply names, or nil if its ID is unknown.
func (c *cluster) topicOf(name string, id topicID) *topic {
	if name == "" {
		return c.byID[id]
	}
	t := c.topics[name]
	if t == nil {
		t = &topic{name: name, partitions: map[int32]*partition{}, retired: map[topicID]bool{}, internal: slices.Contains(internalTopics, name)}
		t.settings, c.topics[name] = defaultSettings, t
	}
	return t
}

// learnID records the ID that a reply gives a topic.
func (c *cluster) learnID(t *topic, id topicID) {
	if id != (topicID{}) && c.byID[id] == nil {
		c.byID[id], t.id = t, id
	}
}

func (c *cluster) sortedTopics() (all []*topic) {
	for _, name := range slices.Sorted(maps.Keys(c.topics)) {
		all = append(all, c.topics[name])
	}
	return all
}

func (t *topic) partition(index int32) *partition {
	p := t.partitions[index]
	if p == nil {
		label := fields(nil).text("topic", t.name).number("partition", int64(index))
		p = &partition{topic: t, index: index, label: string(label), lowestEnd: wholeLog, commits: map[string]*commit{}}
		t.partitions[index] = p
	}
	return p
}

func (t *topic) sortedPartitions() (all []*partition) {
	for _, index := range slices.Sorted(maps.Keys(t.partitions)) {
		all = append(all, t.partitions[index])
	}
	return all
}

// beginLife forgets what replies have shown of the previous topic.
func (r *Recorder) beginLife(t *topic, now int64) {
	t.changedAt = now
	for _, p := range t.sortedPartitions() {
		r.abandonUnreplicated(p) // the high watermark of the new topic says nothing about them
		p.unacknowledged.next = 0
		p.life = life{}
	}
}

// served records that a broker has served an operation, and the bounds of the log that its reply shows, or -1.
func (r *Recorder) served(o *operation, start, end int64) {
	p := o.partition
	if end >= 0 && o.key != kmsg.DeleteRecords && r.history != nil { // that reply has only the start
		p.lowestEnd = min(p.lowestEnd, end)
	}
	if o.call < p.topic.changedAt {
		return
	}
	if o.key == kmsg.Produce {
		if p.writtenBy != "" && p.writtenBy != o.from.broker {
			r.changeLeader(p)
		}
		p.writtenBy = o.from.broker
	}
	p.moved = p.moved || r.replicated && p.servedBy != "" && p.servedBy != o.from.broker
	if start > max(p.cutoff, p.earlier) {
		p.topic.expired = true
		r.allowUndoneCuts(p.topic)
	}
	p.servedBy, p.start, p.end = o.from.broker, max(p.start, start), max(p.end, end)
	p.topic.exists = p.topic.exists || p.topic.deletions == 0 && end > 0
}

// learnLeader records the leader that a reply names. The epoch is -1 if the reply has none.
func (r *Recorder) learnLeader(p *partition, leader, epoch int32) {
	if leader < 0 {
		return
	}
	if p.hasLeader && (leader != p.leader || p.epoch >= 0 && epoch > p.epoch) {
		r.changeLeader(p)
	}
	if !p.hasLeader || epoch > p.epoch {
		p.epoch = epoch
	}
	p.leader, p.hasLeader = leader, true
}

func (r *Recorder) changeLeader(p *partition) {
	if r.replicated {
		p.moved, p.electedAt, p.topic.changedLeader, r.changedLeader = true, r.now, true, true
		r.disturbedAt = r.now
		r.abandonUnreplicated(p)
		r.allowUndoneCuts(p.topic)
	}
}

// allowUndoneCuts lets a new leader undo a DeleteRecords of unknown outcome, or a removal by the limits of its predecessor.
func (r *Recorder) allowUndoneCuts(t *topic) {
	if t.changedLeader && (t.unknownCut || t.expired) {
		r.allow(t, undoneCuts)
	}
}

// failedWithoutFault reports whether the history must declare that no fault was active, so that the checker blames the
// broker for its errors. The recorder cannot see every fault, so it does not declare that without such an error.
func (c *cluster) failedWithoutFault() bool {
	return c.brokerErred && c.lastLoss == nil && !c.changedLeader
}
