// Package contract lists what each broker promises, and checks histories against that.
// docs/checking.md lists the contracts and their allowances.
//
// A contract selects a sequential model and its rules. An allowance waives one guarantee by
// changing one of those rules. All contracts use the same checkers. If a history does not record
// the data needed to check a promise, the report lists that promise as not checked.
//
// A contract includes the allowances that its broker always needs. Where neither it nor the history
// states something on which the verdict depends, Judge tries each reading (questions.go).
//
// A rule or an allowance must rest on the broker's source or documentation. The sections below
// give the rules, and name in parentheses the functions from which they come.
//
// # Kafka
//
// The contract kafka differs from continue as follows (apache/kafka at 1eb7644):
//
//   - DeleteRecords at -1 reads the high watermark, then moves the start
//     (Partition.deleteRecordsOnLeader). It returns the low watermark
//     (DelayedDeleteRecords.tryComplete). It must remove what was acknowledged before its call, which
//     Kafka gives only with acks=all and a leader whose high watermark has caught up.
//   - A fetch between the high watermark and the leader's log end is empty (LocalLog.read).
//   - A fetch returns whole batches, also their deleted records (LogSegment.read). The checker ignores
//     the records before the offset if they can be in the batch that holds it.
//   - A fetch may end with its segment, or at a byte limit (LocalLog.read). A later one must get the rest.
//   - A fetch reads the high watermark and the start before the records (Partition.readRecords).
//   - The controller answers DeleteTopics and CreateTopics. Each broker applies them later, and deletes
//     the committed offsets after the log (BrokerMetadataPublisher.onMetadataUpdate). A Produce or a
//     DeleteRecords that waits for followers then fails, although it has taken effect (DelayedProduce,
//     DelayedDeleteRecords). A consumer's poll only logs that a topic is unknown (FetchCollector).
//   - A coordinator only logs a failure to delete those offsets (GroupCoordinatorService.onPartitionsDeleted).
//   - A broker sends a forwarded DeleteTopics again after a change of controller (NodeToControllerChannelManager).
//   - OffsetCommit accepts any offset, and OffsetDelete an absent one (OffsetMetadataManager).
//   - The requests of a connection take effect in order (the protocol guide), and so do the sequence
//     numbers of a producer (ProducerAppendInfo.checkSequence).
//   - Timestamps may decrease. A query by time finds the first match in offset order
//     (FileRecords.searchForTimestamp).
//   - A message may go once the later appends, counted from their calls, reach the size limit
//     (deleteRetentionSizeBreachedSegments), or at its age (deleteRetentionMsBreachedSegments).
//     Under undone-cuts, a new leader may show such a message again.
//   - Compaction leaves the start, and each replica runs its own (Cleaner.shouldRetainRecord). A
//     tombstone's retention begins with the pass that removes its value. The cleaner also drops the
//     records without a key that a topic took before it was compacted.
//   - A marker follows the reply to EndTxn (TransactionCoordinator.endTransaction), and takes an
//     offset. Redpanda also begins a transaction with a control batch.
//
// Near the deletion of a topic:
//
//   - A write that a client repeats may reach both topics, if it was first sent before the new topic
//     acknowledged an append.
//   - A consumer that has read the new topic must not continue in the old one, except under stale-reads.
//   - A DeleteTopics that finds no topic may have deleted it. If a history needs that explanation
//     while it declares no fault to be active, it is undecided.
//   - A commit that outlives its topic fails the check, although Kafka only tries to remove it.
//   - A consumer's poll of an absent topic may be empty. Once the deletion has settled, that needs
//     short-polls.
//
// With short-polls, a consumer may also keep its position in the deleted topic until a reply of the
// new one moves it:
//
//   - An empty poll at that position says nothing. If it is the consumer's last poll, the consumer
//     may be stuck, and the history is undecided.
//   - A poll at that position may return the new topic's records from a lower offset, because the
//     consumer has reset. If they begin at a higher one, the history is undecided.
//   - One poll may return the old topic's next records after the new topic's first append, because
//     the consumer had fetched them in advance. That counts towards the delay.
//
// Its allowances come from:
//
//	short-polls       A fetch has byte limits, reads one segment, and stops at a new leader's lagging
//	                  high watermark (LocalLog.read).
//	undone-cuts       Followers copy the start later (DelayedDeleteRecords.tryComplete).
//	stale-reads       Followers serve fetches (FetchParams.fetchOnlyLeader). A new leader refuses
//	                  ListOffsets until it has caught up (Partition.fetchOffsetForTimestamp).
//	empty-beyond-end  nisshi departs from Kafka on purpose (service/fetch.rs of nisshi-storage 0.8.1).
//	holes             the Javadoc of KafkaConsumer
//	retention         UnifiedLog.deleteOldSegments
//
// If all in-sync replicas crash before the next checkpoint, Kafka undoes an acknowledged
// DeleteRecords, and a comment in UnifiedLog.maybeIncrementLogStartOffset accepts that. No allowance
// covers it, because deleted records return.
//
// Record with acks=all, and --commits next-offset for committed offsets. To check idempotence, record
// each attempt, with the producer id as session and the base sequence as sequence. A DeleteRecords
// that fails with a leader error is info. Not modelled: group rebalancing, unclean leader election,
// min.compaction.lag.ms, and the segments that the cleaner spares.
//
// # Iggy
//
// The contract iggy differs from restart as follows (apache/iggy at cc269ef):
//
//   - A purge is acknowledged at the metadata commit and applied later (reconcile_partition_purges).
//     So is DeleteSegments (handle_delete_segments_request).
//   - An auto-commit is a second step after the read, and only raises the bookmark
//     (apply_auto_commit). Iggy then queues it as a write (submit_auto_commit), which raises the
//     bookmark again before any write called after the reply. It can therefore undo an overlapping
//     store or delete. With an unknown outcome, it may raise the bookmark up to max beyond its highest
//     value since the last purge.
//   - A purge must cancel the remaining steps of an auto-commit. Iggy does so for queued writes
//     (purge_floor_op); for a poll that is still reading, this is purgelab's requirement.
//   - A poll beyond the end is empty (build_poll_plan).
//
// Iggy refuses a valid store between a purge's commit and its effect, because the commit zeroes the
// counters that the store is checked against (reset_purged_partitions). No allowance covers that.
//
// Its allowances come from PollPlan::execute (short-polls), submit_auto_commit (stale-reads, because
// backups serve polls) and clean_expired_segments (retention).
//
// Record DeleteSegments as a delete-records whose reply has no position. Not modelled:
// consumer groups, a consumer offset that holds up DeleteSegments.
//
// # NATS JetStream
//
// The sources are in nats-io/nats-server 2.15.3.
//
//   - Sequences are consecutive. A purge removes up to the end at some instant of its call, so a
//     concurrent publish may survive. Its count is exact (jsClusteredStreamPurgeRequest).
//   - In a partial purge, 0 means unset and ">" means no filter. Without a filter, a sequence beyond
//     the end makes the stream's sequence jump (PurgeEx). Every purge removes the oldest messages of a
//     subject, also one of unknown outcome.
//   - A poll by offset with a subject finds the next match. Without one and with max 1 it may be a
//     get, which finds nothing at a removed sequence (jsMsgGetRequest).
//   - A look-up by time finds the first stored message at or after that time, unless timestamps fall
//     (GetSeqFromTime).
//   - Concurrent pulls of one consumer are served one message at a time (waitQueue.pop).
//     Unacknowledged messages may come again (checkPending).
//   - After a confirmed nak, the message precedes all new ones (getNextMsg). A recorded fault ends that
//     priority, because the queue of naks is only in the leader's memory (processNak).
//   - A consumer exists from the beginning, unless its first request creates it. Creating one that
//     exists, or deleting one that does not, changes nothing. A seek forgets all deliveries and naks
//     (resetLocalStartingSeq). An ack or a nak of a delivery from before a seek or a deletion may apply
//     to a later delivery, or to none.
//   - An append enforces the size limits before it is acknowledged (enforceMsgLimit,
//     enforceBytesLimit, storeRawMsg). Messages expire later (expireMsgs). Under lagging-consumers, a
//     consumer may skip or get an expired message, whatever other replies show.
//   - A stream's information is exact (fileStore.State). Its last time stays that of the last sequence
//     if that message is removed.
//   - A consumer drops an unacknowledged message that is removed (decStreamPending, consumer.purge).
//     If it has no leader at that time, it does so when the message is to be redelivered (getNextMsg).
//     While it has MaxAckPending unacknowledged messages, it gets only redeliveries. Under redelivery,
//     neither this window nor the consumer's gauges are checked.
//
// Its allowances come from:
//
//	lagging-consumers  A publish is acknowledged before consumers are signalled
//	                   (processJetStreamMsgWithBatch). A purged message can be delivered only with
//	                   replicas, where the consumer's leader reads its own copy (getNextMsg).
//	short-polls        processNextMsgRequest
//	stale-reads        ADR-31
//	redelivery         A single replica confirms an ack before it writes it
//	                   (consumerFileStore.flushLoop); see also replicateDeliveries.
//
// Record unconfirmed acks and naks as info, an AckAll as store-bookmark, and a deduplicated publish as
// part of the first. Not modelled: MaxDeliver, DiscardNew, message TTLs that differ within a stream,
// work-queue and interest retention.
//
// # Pulsar
//
// The contract follows ManagedCursorImpl and ManagedLedgerImpl.asyncTruncate of releases before 4.2,
// and is tested on recordings of 4.2.4. Its rules on naks rest on the source alone.
//
//   - A subscription has a read position apart from its acknowledgements. Acks and naks work as for
//     NATS, but new messages may overtake a nak (NegativeAcksTracker).
//   - A skip-all moves one subscription to the end, even before its first read (asyncClearBacklog).
//   - A truncation moves each subscription at its own instant, and a failed one may have moved some.
//     Closed ledgers may then disappear. A ledger counts as closed unless a later message is in it.
//   - A reader that is open during a truncation may skip messages that stay readable
//     (newNonDurableCursor).
//   - Compaction drops a message with an empty payload together with the older ones of its key
//     (TwoPhaseCompactor.phaseOneLoop). It also does so for a reader that has got one of them
//     (CompactedTopicImpl.asyncReadEntriesOrWait). No allowance covers that, because the reader keeps a deleted value.
//
// Its allowances come from BatchReceivePolicy (short-polls), ManagedCursorImpl.asyncMarkDelete
// (redelivery, because an ack may succeed before it is stored) and internalTrimLedgers (retention).
//
// Create each subscription at the earliest message, and record a reader as receiving one message at a
// time. Not modelled: skipping n messages, seeks, the receiver queue.
//
// # Redis Streams
//
//   - Positions rise, also after a purge. An append's position is that of its first message only.
//   - A poll by offset returns the messages at and after any position (XRANGE). No poll or purge is
//     refused.
//   - A purge is atomic, and its count is exact. It removes everything, all below a position (MINID),
//     or all but the newest (MAXLEN). It moves neither the end nor a consumer.
//   - A consumer gets each message once (XREADGROUP with ">").
//   - A deletion removes one message (XDEL), and the count is exact (XLEN).
//
// The contract fits any log with sparse or opaque positions. Not modelled: XACK, approximate trims,
// pending entries, XGROUP SETID.
//
// # RabbitMQ quorum queues
//
// Messages are delivered in publish order; returned messages come first, in return order. A purge
// leaves unsettled deliveries, and its count is exact (rabbit_fifo.erl of 4.2.5). A message that a
// poll of unknown outcome took may return by itself. A passive declare does not wait for acks, but a
// get, a purge or a confirmed publish is a later entry of the queue's log, and so confirms them.
//
// Its allowances come from checkout_one (prefetch and short-polls, because consumers need credit),
// #requeue and return_all (any-return-order), return_one (delivery-limit; from 4.3.0, nacks do not
// count), and drop_head and expire_msgs (retention). Two are wider than RabbitMQ, which returns a
// message only to the front or the back, and drops messages only at the head.
//
// Acks and nacks have no reply, so record them as info, or as ok until the channel's next answered
// get, purge or confirmed publish. When a channel closes, record an info return for each message
// without a confirmed ack. Under prefetch, record an empty poll on subscribing, and on leaving an info
// poll with the prefetch count as max. Not modelled: priorities, delays, deduplication, dead-letter
// queues.
//
// # Jepsen
//
// These checks follow jepsen.tests.kafka:
//
//   - After assign, each poll continues where the previous one ended, as long as the key stays
//     assigned. :seek-to-beginning? restarts at the first message.
//   - After subscribe or crash, only polls within one operation must be contiguous, except for keys in
//     :rebalance-log.
//   - Sends of one operation to one key are stored in order.
//   - Records polled by a fail or info operation are checked, unless they include a failed send, but
//     do not advance the consumer.
//   - An acknowledged send that no poll returned is lost if a later offset was polled, and otherwise
//     unseen. Lost writes fail the check, except under retention. Unseen writes are counted, and leave the
//     history undecided if a later poll returned nothing for their key.
package contract
