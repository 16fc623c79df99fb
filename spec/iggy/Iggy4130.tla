------------------------------- MODULE Iggy4130 -------------------------------
(* One replica of `reset-record` under the rules of Iggy's pull request 4130, as
   read at commit f94a3e01. It differs from ResetRecord in four ways:

   - A replica that is alone has no durable journal. Its op numbers restart at
     each boot, it restores no floor, and each policy is honoured on its own.
   - A member of a group has a durable journal if either policy is `persisted`.
     Iggy4130Group has the members without one.
   - A failed fsync of a bookmark directory is retried without a reboot.
   - The two records name their incarnation, and may outlive it.

   Each incarnation is purged once. One consumer, which also stands for a group,
   reads the message at offset 0. Removing the messages is one durable step, and
   so is writing a record. There are no checkpoints: a boot replays the whole
   journal.

   A configuration may replace each operator marked BOUND, and each one marked RULE
   by one of the fixes or mutants below. docs/findings/iggy-4130.md has the results. *)
EXTENDS Integers, Sequences

CONSTANTS
    Alone,        \* whether the partition has no other replica
    Policies,     \* the possible values of `persisted`
    Hazards,      \* which of "kept segment", "dropped unlink" and "late store" may occur
    MaxMessages, MaxStores, MaxCrashes, MaxIncarnation
ASSUME Alone \/ {} \notin Policies

VARIABLES
    persisted,    \* which of "messages" and "bookmarks" have the policy `persisted`
    incarnation,
    intent,       \* the generation that the metadata plane has committed
    journal,
    memory,       \* see Down
    files,        \* what the file system shows
    durable,      \* what a power loss cannot undo
    dropped,      \* a failed fsync has dropped the unlink of the bookmark file
    records,      \* purge.reset and purge.gen, which are always fsynced
    read,         \* the message that the consumer has read, and its generation
    ghost_count,  \* the messages, stores and crashes so far
    ghost_purged, \* the purge must remove the messages up to this one
    ghost_owed,   \* the applied messages and bookmark that the replica must keep
    ghost_reply   \* whether the purge is answered, the later messages, and those of them applied

partition == <<persisted, incarnation, intent>>
storage   == <<files, durable, dropped, records>>
ghosts    == <<ghost_count, ghost_purged, ghost_owed, ghost_reply>>
vars      == <<partition, journal, memory, storage, read, ghosts>>

(* Messages are numbered from 1, and a bookmark is the number of the message that its
   consumer had read. `tag` is the generation in which the bookmark file was written. *)
NoFiles  == [messages |-> {}, bookmark |-> 0, tag |-> 0]
NoRecord == [incarnation |-> 0, gen |-> 0, floor |-> 0]
Nothing  == [messages |-> {}, bookmark |-> 0]
Unread   == [m |-> 0, gen |-> 0]
NoReply  == [sent |-> FALSE, later |-> {}, applied |-> {}]

(* `gen` is the generation of the reset record, and `done` the applied generation.
   `step` is the next step of the current attempt to purge. *)
Down == [status |-> "down", gen |-> 0, done |-> 0, floor |-> 0, applied |-> 0, bookmark |-> 0, step |-> "none"]

Running     == memory.status # "down"
Serving     == memory.status = "serving"
Idle        == Serving /\ memory.step = "none"
CleanupOwed == memory.gen > memory.done

-------------------------------------------------------------------------------
(* RULE: a failed step of the cleanup ends the attempt. *)
StepAfterFailure == "none"

(* RULE: without a durable journal, a failed unlink of a segment is only logged. The
   fix is "none", which ends the attempt. *)
StepAfterKeptSegment == IF Alone THEN "record" ELSE "none"

(* RULE: the messages are removed only until the reset record exists. *)
NeedsReset == memory.gen < intent

(* RULE: a boot restores the floor, unless op numbers restart. *)
RestoresFloor == ~Alone

(* RULE: a boot loads the bookmarks only after an owed cleanup. *)
MayLoad == ~CleanupOwed

(* RULE: a boot trusts every bookmark file. *)
Trusted(f) == TRUE

(* RULE: a store is applied only after an owed cleanup. *)
MayStore == ~CleanupOwed

(* RULE: a store names only an offset, which must exist. *)
Accepted(position) == files.messages # {}

(* RULE: a replica acknowledges no op that it journals while it owes a cleanup. It leaves
   that to the leader's retransmission, which a replica that is alone never gets. *)
Withholds == Alone /\ CleanupOwed

(* RULE: a record of another incarnation is ignored. *)
Own(record) == record.incarnation = incarnation

(* RULE: the purge is answered once the metadata plane has committed it. *)
MayReply == TRUE

(* BOUND: a step of the cleanup may fail. FALSE shows that a loss needs no fault. *)
CleanupMayFail == TRUE

(* The fixes, for Trusted, Accepted and MayReply. *)
TaggedAsCurrent(f)        == f.tag = memory.gen
NamesGeneration(position) == files.messages # {} /\ position.gen = memory.gen
AfterResetRecord          == memory.gen = intent

(* The mutants, for NeedsReset and Own. The others are plain values. *)
UntilComplete     == memory.done < intent
AnyRecord(record) == TRUE

-------------------------------------------------------------------------------
Init ==
    /\ persisted \in Policies /\ incarnation = 1 /\ intent = 0
    /\ journal = <<>> /\ memory = [Down EXCEPT !.status = "serving"]
    /\ files = NoFiles /\ durable = NoFiles /\ dropped = FALSE
    /\ records = [reset |-> NoRecord, done |-> NoRecord] /\ read = Unread
    /\ ghost_count = [messages |-> 0, stores |-> 0, crashes |-> 0]
    /\ ghost_purged = 0 /\ ghost_owed = Nothing /\ ghost_reply = NoReply

CaughtUp == Idle /\ memory.applied = Len(journal)

Op(kind, m) == [k |-> kind, m |-> m, withheld |-> Withholds]

SendMessage(m) ==
    /\ CaughtUp /\ m = ghost_count.messages + 1
    /\ journal' = Append(journal, Op("append", m))
    /\ ghost_count' = [ghost_count EXCEPT !.messages = m]
    /\ ghost_reply' = [ghost_reply EXCEPT !.later = IF ghost_reply.sent THEN @ \cup {m} ELSE @]
    /\ UNCHANGED <<partition, memory, storage, read, ghost_purged, ghost_owed>>

ReadMessage(m) ==
    /\ CaughtUp /\ read = Unread /\ ghost_count.stores < MaxStores
    /\ m \in files.messages /\ \A other \in files.messages : m <= other
    /\ read' = [m |-> m, gen |-> memory.gen]
    /\ UNCHANGED <<partition, journal, memory, storage, ghosts>>

SendStore ==
    /\ CaughtUp /\ read # Unread /\ Accepted(read)
    /\ read.gen = memory.gen \/ "late store" \in Hazards
    /\ journal' = Append(journal, Op("store", read.m)) /\ read' = Unread
    /\ ghost_count' = [ghost_count EXCEPT !.stores = @ + 1]
    /\ UNCHANGED <<partition, memory, storage, ghost_purged, ghost_owed, ghost_reply>>

NextOp == journal[memory.applied + 1]

(* A replica acknowledges no op while it owes a cleanup, so only other replicas can
   commit one then. *)
Committed == Idle /\ memory.applied < Len(journal) /\ ~(Alone /\ CleanupOwed) /\ ~NextOp.withheld

Fsyncs(kind) == Alone /\ kind \in persisted

(* The history after the next op. It does not depend on the floor. *)
Owed ==
    LET fresh == NextOp.m > ghost_purged IN
    IF NextOp.k = "append" THEN [ghost_owed EXCEPT !.messages = IF fresh THEN @ \cup {NextOp.m} ELSE @]
    ELSE [ghost_owed EXCEPT !.bookmark = IF fresh THEN NextOp.m ELSE 0]

SkipOp ==
    /\ Committed /\ memory.applied < memory.floor
    /\ memory' = [memory EXCEPT !.applied = @ + 1] /\ ghost_owed' = Owed
    /\ UNCHANGED <<partition, journal, storage, read, ghost_count, ghost_purged, ghost_reply>>

ApplyAppend ==
    /\ Committed /\ memory.applied >= memory.floor /\ NextOp.k = "append"
    /\ memory' = [memory EXCEPT !.applied = @ + 1] /\ ghost_owed' = Owed
    /\ files' = [files EXCEPT !.messages = @ \cup {NextOp.m}]
    /\ durable' = IF Fsyncs("messages") THEN [durable EXCEPT !.messages = files'.messages] ELSE durable
    /\ ghost_reply' = [ghost_reply EXCEPT !.applied = @ \cup (ghost_reply.later \cap {NextOp.m})]
    /\ UNCHANGED <<partition, journal, dropped, records, read, ghost_count, ghost_purged>>

WithBookmark(f, m, tag) == [f EXCEPT !.bookmark = m, !.tag = tag]

ApplyStore ==
    /\ Committed /\ memory.applied >= memory.floor /\ NextOp.k = "store" /\ MayStore
    /\ memory' = [memory EXCEPT !.applied = @ + 1, !.bookmark = NextOp.m] /\ ghost_owed' = Owed
    /\ files' = WithBookmark(files, NextOp.m, memory.gen) /\ dropped' = FALSE
    /\ durable' = IF Fsyncs("bookmarks") THEN WithBookmark(durable, NextOp.m, memory.gen) ELSE durable
    /\ UNCHANGED <<partition, journal, records, read, ghost_count, ghost_purged, ghost_reply>>

(* The operating system writes the bookmark file of its own accord. *)
WriteBack ==
    /\ files.bookmark \notin {0, durable.bookmark}
    /\ durable' = WithBookmark(durable, files.bookmark, files.tag)
    /\ UNCHANGED <<partition, journal, memory, files, dropped, records, read, ghosts>>

-------------------------------------------------------------------------------
RequestPurge ==
    /\ intent = 0 /\ intent' = 1
    /\ ghost_purged' = ghost_count.messages /\ ghost_owed' = Nothing
    /\ UNCHANGED <<persisted, incarnation, journal, memory, storage, read, ghost_count, ghost_reply>>

AnswerPurge ==
    /\ intent > 0 /\ ~ghost_reply.sent /\ MayReply
    /\ ghost_reply' = [ghost_reply EXCEPT !.sent = TRUE]
    /\ UNCHANGED <<partition, journal, memory, storage, read, ghost_count, ghost_purged, ghost_owed>>

(* The purge covers every message that precedes the first reset record. *)
ResetMessages(nextStep) ==
    /\ Idle /\ NeedsReset
    /\ memory' = [memory EXCEPT !.step = nextStep]
    /\ files' = [files EXCEPT !.messages = {}]
    /\ IF memory.gen < intent THEN ghost_purged' = ghost_count.messages /\ ghost_owed' = Nothing
                              ELSE UNCHANGED <<ghost_purged, ghost_owed>>
    /\ UNCHANGED <<partition, journal, dropped, records, read, ghost_count, ghost_reply>>

RemoveMessages == ResetMessages("record") /\ durable' = [durable EXCEPT !.messages = {}]

(* The replica no longer reads the old segment, but the disk still holds it. *)
SegmentUnlinkFails == "kept segment" \in Hazards /\ ResetMessages(StepAfterKeptSegment) /\ UNCHANGED durable

Record(floor) == [incarnation |-> incarnation, gen |-> intent, floor |-> floor]

WriteResetRecord ==
    /\ memory.step = "record"
    /\ records' = [records EXCEPT !.reset = Record(Len(journal))]
    /\ memory' = [memory EXCEPT !.gen = intent, !.floor = Len(journal), !.bookmark = 0, !.step = "unlink"]
    /\ UNCHANGED <<partition, journal, files, durable, dropped, read, ghosts>>

UnlinkBookmark ==
    /\ memory.step = "unlink"
    /\ memory' = [memory EXCEPT !.bookmark = 0, !.step = "fsync"]
    /\ files' = WithBookmark(files, 0, 0)
    /\ UNCHANGED <<partition, journal, durable, dropped, records, read, ghosts>>

SyncDirectory ==
    /\ memory.step = "fsync"
    /\ memory' = [memory EXCEPT !.step = "complete"]
    /\ durable' = IF dropped THEN durable ELSE WithBookmark(durable, 0, 0)
    /\ UNCHANGED <<partition, journal, files, dropped, records, read, ghosts>>

CompletePurge ==
    /\ memory.step = "complete"
    /\ records' = [records EXCEPT !.done = Record(0)]
    /\ memory' = [memory EXCEPT !.done = intent, !.step = "none"]
    /\ UNCHANGED <<partition, journal, files, durable, dropped, read, ghosts>>

StepFails(step) ==
    /\ CleanupMayFail /\ memory.step = step
    /\ memory' = [memory EXCEPT !.step = StepAfterFailure]
    /\ UNCHANGED <<partition, journal, storage, read, ghosts>>

(* The file system marks the directory as clean, although it has not written it. *)
SyncDropsUnlink ==
    /\ memory.step = "fsync" /\ "dropped unlink" \in Hazards /\ durable.bookmark # 0
    /\ memory' = [memory EXCEPT !.step = StepAfterFailure] /\ dropped' = TRUE
    /\ UNCHANGED <<partition, journal, files, durable, records, read, ghosts>>

RetryCleanup ==
    /\ Running /\ memory.step = "none" /\ CleanupOwed
    /\ memory' = [memory EXCEPT !.step = "unlink"]
    /\ UNCHANGED <<partition, journal, storage, read, ghosts>>

-------------------------------------------------------------------------------
(* The process stops, and leaves the files f. The policy `replicated` of a replica that
   is alone promises nothing then. *)
Stop(f) ==
    LET Promised(kind) == ~Alone \/ kind \in persisted IN
    /\ Running /\ ghost_count.crashes < MaxCrashes
    /\ memory' = Down /\ files' = f
    /\ journal' = IF Alone THEN <<>> ELSE journal
    /\ ghost_count' = [ghost_count EXCEPT !.crashes = @ + 1]
    /\ ghost_owed' = [messages |-> IF Promised("messages") THEN ghost_owed.messages ELSE {},
                      bookmark |-> IF Promised("bookmarks") THEN ghost_owed.bookmark ELSE 0]
    /\ ghost_reply' = [ghost_reply EXCEPT !.applied = IF Promised("messages") THEN @ ELSE {}]
    /\ UNCHANGED <<partition, records, read, ghost_purged>>

ProcessCrash == Stop(files) /\ UNCHANGED <<durable, dropped>>

PowerLoss ==
    /\ \E f \in {files, durable}, g \in {files, durable} : Stop([f EXCEPT !.messages = g.messages])
    /\ durable' = files' /\ dropped' = FALSE

Found(record) == IF Own(record) THEN record ELSE NoRecord

Boot ==
    /\ ~Running
    /\ memory' = [Down EXCEPT !.status = "recovering",
                              !.gen = Found(records.reset).gen,
                              !.done = Found(records.done).gen,
                              !.floor = IF RestoresFloor THEN Found(records.reset).floor ELSE 0]
    /\ UNCHANGED <<partition, journal, storage, read, ghosts>>

LoadBookmark ==
    /\ memory.status = "recovering" /\ memory.step = "none" /\ MayLoad
    /\ memory' = [memory EXCEPT !.status = "serving", !.bookmark = IF Trusted(files) THEN files.bookmark ELSE 0]
    /\ UNCHANGED <<partition, journal, storage, read, ghosts>>

(* The partition is deleted and created again, and the deletion leaves both records behind. *)
Recreate ==
    /\ incarnation < MaxIncarnation /\ records.reset # NoRecord
    /\ incarnation' = incarnation + 1 /\ intent' = 0
    /\ journal' = <<>> /\ memory' = Down /\ read' = Unread
    /\ files' = NoFiles /\ durable' = NoFiles /\ dropped' = FALSE
    /\ ghost_owed' = Nothing /\ ghost_reply' = NoReply
    /\ UNCHANGED <<persisted, records, ghost_count, ghost_purged>>

Next ==
    \/ \E m \in 1 .. MaxMessages : SendMessage(m) \/ ReadMessage(m)
    \/ SendStore \/ SkipOp \/ ApplyAppend \/ ApplyStore \/ WriteBack
    \/ RequestPurge \/ AnswerPurge \/ RemoveMessages \/ WriteResetRecord
    \/ UnlinkBookmark \/ SyncDirectory \/ CompletePurge
    \/ \E step \in {"unlink", "fsync", "complete"} : StepFails(step)
    \/ SegmentUnlinkFails \/ SyncDropsUnlink \/ RetryCleanup
    \/ ProcessCrash \/ PowerLoss \/ Boot \/ LoadBookmark \/ Recreate

Spec == Init /\ [][Next]_vars

-------------------------------------------------------------------------------
Purged == Serving /\ memory.gen >= intent

(* A replica that has purged shows no message from before the purge. *)
NoResurrectedMessage == Purged => \A m \in files.messages : m > ghost_purged

(* A replica that has purged uses no bookmark of a purged message. *)
NoResurrectedBookmark == Purged /\ memory.bookmark # 0 => memory.bookmark > ghost_purged

(* Neither a retry nor recovery removes or hides a write that the purge does not cover. *)
NoFreshLoss == CaughtUp =>
    /\ \A m \in ghost_owed.messages : m \in files.messages
    /\ ghost_owed.bookmark # 0 => memory.bookmark = ghost_owed.bookmark

(* An append that is sent after the purge's reply survives that purge. *)
AppendAfterReplySurvives == CaughtUp => \A m \in ghost_reply.applied : m \in files.messages

(* Once the cleanup is complete, the next op of the journal can commit. *)
CommitsResume == Idle /\ ~CleanupOwed /\ memory.applied < Len(journal) => ~NextOp.withheld

-------------------------------------------------------------------------------
(* THE WITNESSES. The fixed model violates each, so it reaches the situation that failed. *)

(* The replica boots after a complete purge, and finds a purged bookmark file. *)
NeverBootsWithOldBookmark == ~(memory.done > 0 /\ memory.status = "recovering" /\ files.bookmark \in 1 .. ghost_purged)

(* The disk keeps a segment that the purge has failed to unlink. *)
NeverKeepsSegment == \A m \in durable.messages : m \in files.messages

(* The replica acknowledges an append that was sent after the purge's reply. *)
NeverAppliesAfterReply == \A m \in ghost_reply.applied : m \notin files.messages

(* The consumer has yet to store an offset that it read before the purge, and that exists again. *)
NeverHoldsOldOffset == ~(read.m > 0 /\ read.gen < memory.gen /\ files.messages # {})

\* The words in which a counterexample reports the steps, the state and the harm.
\* STEP SendMessage         a client sends m{m}, which enters the journal
\* STEP ReadMessage         the consumer reads m{m} at offset 0
\* STEP SendStore           the consumer stores offset 0, which enters the journal
\* STEP SkipOp              the replica skips a committed op at or below its floor
\* STEP ApplyAppend         the replica applies and acknowledges a committed append
\* STEP ApplyStore          the replica applies a committed bookmark write
\* STEP WriteBack           the operating system writes the bookmark file to the disk
\* STEP RequestPurge        the metadata plane commits a purge
\* STEP AnswerPurge         the client gets the reply to its purge
\* STEP RemoveMessages      the replica removes its messages
\* STEP SegmentUnlinkFails  the replica starts an empty log, but fails to unlink the old segment
\* STEP WriteResetRecord    the replica writes the reset record, with its last op as the floor
\* STEP UnlinkBookmark      the replica unlinks any bookmark file
\* STEP SyncDirectory       the fsync of the bookmark directory succeeds
\* STEP CompletePurge       the replica records the purge as complete
\* STEP StepFails           the cleanup's step "{step}" fails
\* STEP SyncDropsUnlink     the fsync of the bookmark directory fails, and the file system drops the unlink
\* STEP RetryCleanup        the replica retries the cleanup
\* STEP ProcessCrash        the process crashes
\* STEP PowerLoss           the machine loses power
\* STEP Boot                the replica starts, and reads its purge records
\* STEP LoadBookmark        the replica loads its bookmarks, and serves
\* STEP Recreate            the partition is deleted and created again; its purge records stay behind
\* STATE m \in files.messages  messages: m{m}
\* STATE files.bookmark        message that the bookmark file marks (0: none)
\* STATE memory.bookmark       message that the bookmark in use marks (0: none)
\* STATE memory.gen            generation in memory
\* STATE memory.done           completed generation in memory
\* STATE memory.floor          floor in memory
\* STATE memory.applied        applied op
\* STATE incarnation           incarnation
\* STATE memory.status         -
\* STATE memory.step           -
\* STATE files.tag             -
\* STATE durable               -
\* STATE dropped               -
\* STATE records               -
\* STATE journal               -
\* STATE intent                -
\* STATE read                  -
\* STATE ghost_count           -
\* STATE ghost_purged          -
\* STATE ghost_owed            -
\* STATE ghost_reply           -
\* HARM NoResurrectedMessage: m > ghost_purged  the replica shows m{m}, which was purged
\* HARM NoResurrectedBookmark: memory.bookmark > ghost_purged  the bookmark is the offset of the purged m{memory.bookmark}, so its consumer skips a new message at that offset
\* HARM NoFreshLoss: m \in files.messages  the replica lacks the committed m{m}, which no purge covers
\* HARM NoFreshLoss: memory.bookmark = ghost_owed.bookmark  the replica has lost the committed bookmark of m{ghost_owed.bookmark}, which no purge covers
\* HARM AppendAfterReplySurvives: m \in files.messages  m{m} was sent after the purge's reply and acknowledged, but it is gone
\* HARM CommitsResume: ~(NextOp.withheld)  the cleanup is complete, but the replica will never acknowledge its next op, so no later op commits either
\* HARM NeverBootsWithOldBookmark: ~(memory.done > 0)  the purge is complete
\* HARM NeverBootsWithOldBookmark: ~(memory.status = "recovering")  the replica is booting
\* HARM NeverBootsWithOldBookmark: ~(files.bookmark \in 1 .. ghost_purged)  the bookmark file marks a purged message
\* HARM NeverKeepsSegment: m \in files.messages  the replica no longer shows m{m}, but its disk holds it
\* HARM NeverAppliesAfterReply: m \notin files.messages  the replica shows m{m}, which was sent after the purge's reply
\* HARM NeverHoldsOldOffset: ~(read.m > 0)  the consumer has read offset 0
\* HARM NeverHoldsOldOffset: ~(read.gen < memory.gen)  the replica has purged since
\* HARM NeverHoldsOldOffset: ~(files.messages # {})  that offset exists again
===============================================================================
