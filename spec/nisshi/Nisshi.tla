-------------------------------- MODULE Nisshi --------------------------------
(* DeleteRecords in the three revisions of nisshi's pull request 835, and in release
   0.7.0. The first two revisions follow their discussion. The final one follows the
   source of 0.7.0, less the check of Fetch that shipped with it. Each configuration
   in this directory replaces the operators in which its subject differs from the
   module DeleteRecords, and selects one of the specifications at the end.
   docs/findings/nisshi.md has the results.

   A batch is what an engine removes as a whole: one record on the SQL engines, and
   one object in the object store. An append, a Fetch and the re-creation of the topic
   are one step each. Compaction, retention, the last stable offset and the fields
   of an error's reply are left out. Each transaction reads the row that it has
   locked, so the owner and the cache are unused. *)
EXTENDS MCDeleteRecords, FiniteSets

CONSTANTS
    MaxBatch,   \* the most records in a batch
    Timeout     \* the most batches that one statement removes before its timeout

(* Switches, which a configuration may replace. *)
ObjectStore == FALSE   \* the engine is the object store, not Postgres
Consumes    == TRUE    \* a consumer takes part

(* The statement that locks a watermark joins the cluster's row, and its locking clause
   names no table, so Postgres locks that row too. The review assumes FALSE. *)
LocksCluster == ~ObjectStore

(* The connections whose transactions hold locks for several steps. *)
Deleter     == 1   \* runs DeleteRecords
Coordinator == 2   \* runs EndTxn
ASSUME Servers = {Deleter, Coordinator}

VARIABLES
    request,   \* the cutoffs that the client asks for until it succeeds; 0 for none
    removed,   \* the batches that the Deleter's open transaction has removed
    removals,  \* the removals that follow a committed watermark; see Removal
    refused,   \* the cutoffs that were answered with an error, until the next attempt
    position   \* the consumer's next offset in partition 0; None until it resets

final == <<removals, refused>>
own   == <<request, removed, final, position>>
all   == <<vars, own>>

Start(p) == row[p].marks.start
End(p)   == row[p].marks.end

Stored(p, o) == \E b \in batches : Holds(b, p, o)
Least(S)     == CHOOSE x \in S : \A y \in S : x <= y
Greatest(S)  == CHOOSE x \in S : \A y \in S : x >= y
Holding(s)   == {p \in Parts : lock[p] = s}
Requested    == {p \in Parts : request[p] > 0}

(* The connections whose open transaction keeps the others from locking partition p. *)
Blockers(p) == {s \in Servers : lock[p] = s \/ (LocksCluster /\ Holding(s) # {})}

------------------------------------------------------------------------------
(* THE REPLACEMENTS for operators of DeleteRecords. *)

(* For Earliest, as submitted: the base of the oldest stored batch. *)
OldestStored(p) ==
    LET bases == {b.base : b \in {x \in batches : x.p = p}}
    IN IF bases = {} THEN 0 ELSE Least(bases)

(* For Earliest, after the first review: never below the watermark. *)
OldestStoredFromStart(p) == IF OldestStored(p) < Start(p) THEN Start(p) ELSE OldestStored(p)

(* For Latest, on the SQL engines: the newest record gives the answer, and without
   it the answer is 0. *)
AfterNewestStored(p) == IF Stored(p, End(p) - 1) THEN End(p) ELSE 0

(* For Latest, on the object store: an object's name holds only its base offset. *)
AfterNewestBase(p) == Greatest({0} \cup {b.base + 1 : b \in {x \in batches : x.p = p}})

(* A Fetch refuses no offset in any revision. BelowStart is the release's check. *)
Refuses(p, o)    == FALSE
BelowStart(p, o) == o < Start(p)

(* A Fetch returns whatever is stored, unless it is refused. This replaces Fetchable. *)
StoredAndNotRefused(p, o) == Stored(p, o) /\ ~Refuses(p, o)

(* The clamp: every engine keeps the batch at the high watermark - 1. *)
Kept(b)        == b.end = End(b.p)
NothingKept(b) == FALSE

Removable(p, cutoff) == {b \in batches : b.p = p /\ b.end <= cutoff /\ ~Kept(b)}

(* Two wrong rules for Removable, which show that the properties can fail. *)
BeginningBelow(p, cutoff) == {b \in batches : b.p = p /\ b.base < cutoff /\ ~Kept(b)}
NoBatches(p, cutoff)      == {}

(* The partitions that the Deleter may lock next. As submitted, it follows the
   order of the request, which the client chooses. *)
NextLocks(left) == left
Ascending(left) == IF left = {} THEN {} ELSE {Least(left)}

------------------------------------------------------------------------------
(* THE CLIENTS. *)

NoCutoffs == [p \in Parts |-> 0]

NisshiInit ==
    /\ Init /\ request = NoCutoffs /\ refused = NoCutoffs
    /\ removed = {} /\ removals = {} /\ position = None

(* A producer locks the watermark with the same statement. *)
AppendBatch(p, end) ==
    LET b == [id |-> topic.id, p |-> p, base |-> End(p), end |-> end] IN
    /\ Blockers(p) = {} /\ end \in End(p) + 1 .. End(p) + MaxBatch
    /\ row' = [row EXCEPT ![p].marks.end = end]
    /\ batches' = batches \cup {b} /\ written' = written \cup {b}
    /\ UNCHANGED <<topic, bookmark, locks, cache, doomed, seen, cut, own>>

(* The client asks for valid cutoffs in some partitions. *)
RequestDeletion(cutoffs) ==
    /\ Requested = {} /\ \E p \in Parts : cutoffs[p] > 0
    /\ \A p \in Parts : cutoffs[p] = 0 \/ cutoffs[p] \in Start(p) + 1 .. End(p)
    /\ request' = cutoffs
    /\ UNCHANGED <<vars, removed, final, position>>

(* A new consumer, and one whose Fetch was refused, asks for the earliest offset. *)
ResetToEarliest ==
    /\ Consumes /\ position = None /\ position' = Earliest(0)
    /\ UNCHANGED <<vars, request, removed, final>>

FetchRefused ==
    /\ position # None /\ Refuses(0, position) /\ position' = None
    /\ UNCHANGED <<vars, request, removed, final>>

(* A Fetch that is not refused returns the next record that is stored. *)
FetchRecord(o) ==
    /\ position # None /\ ~Refuses(0, position) /\ position <= o
    /\ \A skipped \in position .. o - 1 : ~Stored(0, skipped)
    /\ Receive(0, o) /\ position' = o + 1
    /\ UNCHANGED <<request, removed, final>>

GrantLock(s, p) == Blockers(p) \subseteq {s} /\ Lock(s, p) /\ UNCHANGED own

(* EndTxn locks every partition in ascending order, and then commits. It takes
   part only in models that have locks to order. *)
EndTxnWaits(p) ==
    /\ Cardinality(Parts) > 1 /\ p \in Ascending(Parts \ Holding(Coordinator))
    /\ ContinueTransaction(Coordinator, p) /\ UNCHANGED own

EndTxnCommits ==
    /\ Holding(Coordinator) = Parts /\ Unlock(Coordinator)
    /\ UNCHANGED <<db, cache, doomed, seen, acks, own>>

RequestNewTopic == topic.id + 1 \in Ids /\ RequestDelete /\ UNCHANGED own

(* Another client deletes the topic with its records, and creates one of the same name. *)
RecreateTopic ==
    /\ doomed = topic.id /\ Requested = {} /\ \A p \in Parts : lock[p] = None
    /\ topic' = [topic EXCEPT !.id = @ + 1]
    /\ row' = NewRows /\ batches' = {} /\ written' = {} /\ cut' = NoCutoffs
    /\ seen' = {} /\ position' = None /\ refused' = NoCutoffs
    /\ UNCHANGED <<bookmark, locks, cache, doomed, request, removed, removals>>

Clients ==
    \/ RequestNewTopic \/ RecreateTopic
    \/ \E p \in Parts, o \in Offsets : AppendBatch(p, o)
    \/ \E cutoffs \in [Parts -> Offsets] : RequestDeletion(cutoffs)
    \/ ResetToEarliest \/ FetchRefused \/ \E o \in Offsets : FetchRecord(o)

------------------------------------------------------------------------------
(* POSTGRES BEFORE THE FINAL REVISION: one transaction for the whole request. It
   locks a row, removes that partition's records, and goes on to the next row. *)

Unremoved == UNION {Removable(p, request[p]) : p \in Holding(Deleter)} \ removed
Expired   == \E b \in Unremoved : Cardinality({x \in removed : x.p = b.p}) >= Timeout

RequestWaits(p) ==
    /\ Unremoved = {} /\ p \in NextLocks(Requested \ Holding(Deleter))
    /\ ContinueTransaction(Deleter, p) /\ UNCHANGED own

RemoveInTransaction ==
    /\ Unremoved # {} /\ ~Expired
    /\ removed' = removed \cup {CHOOSE b \in Unremoved : \A x \in Unremoved : b.base <= x.base}
    /\ UNCHANGED <<vars, request, final, position>>

(* The transaction is rolled back, and the client repeats its request. *)
StatementTimesOut ==
    /\ Expired /\ Unlock(Deleter) /\ removed' = {}
    /\ UNCHANGED <<db, cache, doomed, seen, acks, request, final, position>>

CommitRequest ==
    LET start(p) == IF p \in Requested THEN request[p] ELSE Start(p) IN
    /\ Requested # {} /\ Holding(Deleter) = Requested /\ Unremoved = {}
    /\ row' = [p \in Parts |-> [row[p] EXCEPT !.marks.start = start(p)]]
    /\ cut' = [p \in Parts |-> start(p)]
    /\ batches' = batches \ removed /\ removed' = {}
    /\ Unlock(Deleter) /\ request' = NoCutoffs
    /\ UNCHANGED <<topic, bookmark, cache, doomed, seen, written, final, position>>

WholeRequest ==
    \/ \E p \in Parts : RequestWaits(p) \/ GrantLock(Deleter, p)
    \/ RemoveInTransaction \/ StatementTimesOut \/ CommitRequest

------------------------------------------------------------------------------
(* POSTGRES IN THE FINAL REVISION, AND THE OBJECT STORE: each watermark commits on its
   own. A best-effort removal follows, which first finds its batches and then
   deletes them. Either step may be late, or fail. *)

(* Postgres applies the clamp when it commits the watermark, which gives `below`. The
   removal knows only the topic's name: `id` serves the fix and the bounds. *)
Removal(p, cutoff) ==
    [id |-> topic.id, p |-> p, cutoff |-> cutoff, found |-> {},
     below |-> Greatest({0} \cup {b.end : b \in Removable(p, cutoff)})]

(* The batches that removal x finds, by the topic's name and the request's cutoff. *)
ByName(x) == IF ObjectStore THEN Removable(x.p, x.cutoff) ELSE {b \in batches : b.p = x.p /\ b.end <= x.below}
Finds(x)  == ByName(x)

(* Postgres deletes the rows that its statement has found. The object store deletes
   keys, which hold the topic's name, the partition and the base offset. *)
Deletes(x) == IF ObjectStore THEN {b \in batches : \E f \in x.found : f.p = b.p /\ f.base = b.base} ELSE x.found

(* The fix, for Finds: the removal names an ID that it read with the watermark, and that
   is never reused. That is the partition's row ID on the SQL engines. On the object store
   it is the topic's ID, which the keys hold, so the fix replaces Deletes too. *)
ListedById(x)  == {b \in ByName(x) : b.id = x.id}
DeletedById(x) == x.found

(* Two changes that do harm or are not enough, for Finds. The first also requires a batch
   to lie below the current watermarks. The second uses the current start as its cutoff. *)
BelowCurrentStart(x) == ByName(x) \cap Removable(x.p, Start(x.p))
UpToCurrentStart(x)  == {b \in batches : b.p = x.p /\ b.end <= Start(x.p)}

(* The watermark's lock is released before the removal. *)
RemovesUnderLock == FALSE

(* A failed removal is only logged. As submitted, the object store returned its error. *)
ReportsFailedRemoval == FALSE

(* The client's next partition or request follows its last removal. A new topic has a new client. *)
PartitionWaits(p) ==
    /\ p \in Requested /\ \A x \in removals : x.id # topic.id
    /\ Begin(Deleter, p) /\ refused' = NoCutoffs
    /\ UNCHANGED <<request, removed, removals, position>>

WritesWatermark(p) == lock[p] = Deleter /\ p \in Requested

CommitWatermark(p) ==
    /\ WritesWatermark(p)
    /\ IF RemovesUnderLock THEN UNCHANGED locks ELSE Unlock(Deleter)
    /\ row' = [row EXCEPT ![p].marks.start = request[p]]
    /\ cut' = [cut EXCEPT ![p] = request[p]]
    /\ removals' = removals \cup {Removal(p, request[p])}
    /\ request' = [request EXCEPT ![p] = 0]
    /\ UNCHANGED <<topic, batches, bookmark, cache, doomed, seen, written, removed, refused, position>>

(* The write fails without effect. The client gets an error, and repeats its request. *)
WatermarkFails(p) ==
    /\ WritesWatermark(p) /\ Unlock(Deleter)
    /\ refused' = [refused EXCEPT ![p] = request[p]]
    /\ UNCHANGED <<db, cache, doomed, seen, acks, request, removed, removals, position>>

FindBatches(x) ==
    /\ x.found = {} /\ Finds(x) # {}
    /\ removals' = (removals \ {x}) \cup {[x EXCEPT !.found = Finds(x)]}
    /\ UNCHANGED <<vars, request, removed, refused, position>>

EndRemoval(x) ==
    /\ removals' = removals \ {x}
    /\ IF RemovesUnderLock THEN Unlock(Deleter) ELSE UNCHANGED locks
    /\ UNCHANGED <<topic, row, bookmark, cache, doomed, seen, acks, request, removed, position>>

DeleteBatches(x) ==
    /\ x.found = {} => Finds(x) = {}
    /\ Cardinality(x.found) <= Timeout
    /\ batches' = batches \ Deletes(x)
    /\ EndRemoval(x) /\ UNCHANGED refused

(* The statement fails or times out, or the listing of the objects fails. *)
RemovalFails(x) ==
    /\ refused' = IF ReportsFailedRemoval THEN [refused EXCEPT ![x.p] = x.cutoff] ELSE refused
    /\ EndRemoval(x) /\ UNCHANGED batches

(* Only Postgres has the periodic sweep. *)
SweepBatch(b) ==
    /\ ~ObjectStore /\ b \in Removable(b.p, Start(b.p)) /\ batches' = batches \ {b}
    /\ UNCHANGED <<topic, row, bookmark, locks, cache, doomed, seen, acks, own>>

EachPartition ==
    \/ \E p \in Parts : PartitionWaits(p) \/ GrantLock(Deleter, p) \/ CommitWatermark(p) \/ WatermarkFails(p)
    \/ \E x \in removals : FindBatches(x) \/ DeleteBatches(x) \/ RemovalFails(x)

------------------------------------------------------------------------------
(* LIBSQL AND TURSO: one transaction runs the same statement as on Postgres, and only
   then writes the watermark. Finds therefore sees the old watermark. The statement is
   skipped unless the clamped cutoff is above that watermark, and there is no sweep. *)

RemoveAndCommit(p) ==
    LET x == Removal(p, request[p]) IN
    /\ WritesWatermark(p) /\ Unlock(Deleter)
    /\ batches' = IF x.below > Start(p) THEN batches \ Finds(x) ELSE batches
    /\ row' = [row EXCEPT ![p].marks.start = request[p]]
    /\ cut' = [cut EXCEPT ![p] = request[p]]
    /\ request' = [request EXCEPT ![p] = 0]
    /\ UNCHANGED <<topic, bookmark, cache, doomed, seen, written, removed, final, position>>

OneTransaction == \E p \in Parts : PartitionWaits(p) \/ GrantLock(Deleter, p) \/ RemoveAndCommit(p) \/ WatermarkFails(p)

------------------------------------------------------------------------------
(* THE SPECIFICATIONS. *)

EndTxn == EndTxnCommits \/ \E p \in Parts : EndTxnWaits(p) \/ GrantLock(Coordinator, p)

WholeRequestNext == Clients \/ EndTxn \/ WholeRequest
FinalNext        == Clients \/ EndTxn \/ EachPartition \/ \E b \in batches : SweepBatch(b)

Fairness == WF_all(EndTxn) /\ WF_all(ResetToEarliest)

(* The Deleter's fairness is strong, because EndTxn may take a lock repeatedly. *)
WholeRequestSpec == NisshiInit /\ [][WholeRequestNext]_all /\ Fairness /\ SF_all(WholeRequest)

(* The write of a watermark does not fail every time. *)
FinalSpec ==
    /\ NisshiInit /\ [][FinalNext]_all /\ Fairness
    /\ SF_all(EachPartition) /\ SF_all(\E p \in Parts : CommitWatermark(p))

OneTransactionSpec == NisshiInit /\ [][Clients \/ OneTransaction]_all

------------------------------------------------------------------------------
(* THE PROPERTIES, beside those of DeleteRecords. *)

(* The first record that a new consumer reads is not a deleted one. *)
NoDeletedFirstRecord == \A p \in Parts : Fetchable(p, Earliest(p)) => Earliest(p) >= cut[p]

(* ListOffsets answers with the watermarks. *)
OffsetsAreWatermarks == \A p \in Parts : Earliest(p) = Start(p) /\ Latest(p) = End(p)

(* Every acknowledged record from the highest cutoff on can be fetched. *)
NoLostRecord == \A p \in Parts : \A o \in cut[p] .. End(p) - 1 : Fetchable(p, o)

(* A consumer does not alternate for ever between a refused Fetch and its reset. *)
NoEndlessReset == <>[](position # None)

(* A DeleteRecords request and an EndTxn never wait for each other. *)
NoLockCycle == \A p, q \in Parts :
    wants[Deleter] = p /\ Coordinator \in Blockers(p) /\ wants[Coordinator] = q => Deleter \notin Blockers(q)

(* A request makes only the producers of the partition that it has locked wait. *)
OnlyOwnProducersWait == \A p \in Parts : Deleter \in Blockers(p) => lock[p] = Deleter

BeingRemoved == removed \cup UNION {x.found : x \in {y \in removals : y.id = topic.id}}

(* No request holds the lock that producers need while it removes records. *)
NoRemovalUnderLock == \A b \in BeingRemoved : lock[b.p] # Deleter

(* A deletion that the client keeps repeating succeeds in the end. *)
DeletionSucceeds == Requested # {} ~> Requested = {}

(* A deletion that was answered with an error has not moved the start. *)
NoErrorNoDeletion == \A p \in Parts : refused[p] > 0 => Start(p) < refused[p]

Swept(p) == Removable(p, Start(p)) = {}

(* Once nothing is left to remove, a Fetch returns no deleted record. *)
NoDeletedAfterSweep == \A p \in Parts, o \in Offsets : Swept(p) /\ Fetchable(p, o) => o >= cut[p]

(* The batches that the design leaves in place, although they may hold deleted records. *)
KeptOrStraddling == {b \in batches : Kept(b) \/ b.end > cut[b.p]}

(* Once nothing is left to remove, only the kept batch and a batch that straddles the
   start hold deleted records. *)
OnlyKeptOrStraddling == \A b \in batches : Swept(b.p) /\ b.base < cut[b.p] => b \in KeptOrStraddling

(* The removal x frees its topic's records from offset `from` up to its clamped cutoff. *)
Frees(x, from) == \A b \in batches' : b.p = x.p /\ b.base >= from => b.end > x.below

(* A removal that succeeds frees the requested records, except for those that the clamp keeps. *)
RemovalFreesRecords == [][
    /\ \A x \in removals : x.id = topic.id /\ DeleteBatches(x) => Frees(x, 0)
    /\ \A p \in Parts : RemoveAndCommit(p) => Frees(Removal(p, request[p]), Start(p))]_all

------------------------------------------------------------------------------
(* THE WITNESSES. A fixed model violates each, so it reaches the situation that failed. *)

(* A removal is still to run when a new topic of that name has a batch below its cutoff. *)
NeverRemovesLate == \A x \in removals : \A b \in ByName(x) : b.id = x.id

(* A request has a batch to remove, and has yet to write its watermark. *)
NeverRemovesBeforeWatermark == \A p \in Parts : \A b \in Removable(p, request[p]) : lock[p] # Deleter

(* The newest batch holds several records. *)
NeverEndsWithLongBatch == \A b \in {x \in batches : Kept(x)} : b.end = b.base + 1

\* The words in which a counterexample reports the steps, the state and the harm.
\* STEP AppendBatch          a producer appends a batch to partition {p}, up to offset {end - 1}
\* STEP RequestDeletion      a client sends DeleteRecords
\* STEP RequestNewTopic      another client asks to delete the topic
\* STEP RecreateTopic        the topic is deleted, and created again
\* STEP ResetToEarliest      the consumer resets to the answer of ListOffsets(Earliest)
\* STEP FetchRefused         its Fetch is refused with OFFSET_OUT_OF_RANGE
\* STEP FetchRecord          the consumer fetches offset {o}
\* STEP GrantLock            {s (1: DeleteRecords, 2: EndTxn)} gets the lock of partition {p}
\* STEP EndTxnWaits          EndTxn asks for the lock of partition {p}
\* STEP EndTxnCommits        EndTxn commits
\* STEP RequestWaits         DeleteRecords asks for the lock of partition {p}
\* STEP RemoveInTransaction  DeleteRecords removes a batch inside its transaction
\* STEP StatementTimesOut    the statement times out; the transaction is rolled back, and the client retries
\* STEP CommitRequest        DeleteRecords commits, and the client gets its reply
\* STEP PartitionWaits       DeleteRecords asks for the lock of partition {p}
\* STEP CommitWatermark      DeleteRecords commits the low watermark of partition {p}; its removal is yet to run
\* STEP WatermarkFails       the write of the low watermark of partition {p} fails
\* STEP RemoveAndCommit      DeleteRecords runs its removal, then writes the low watermark of partition {p}, and commits
\* STEP FindBatches          the removal for cutoff {x.cutoff} looks up its batches in partition {x.p}
\* STEP DeleteBatches        the removal for cutoff {x.cutoff} deletes what it has looked up
\* STEP RemovalFails         the removal for cutoff {x.cutoff} fails
\* STEP SweepBatch           the periodic sweep removes a batch
\* STATE row[p].marks.start  low watermark of partition {p}
\* STATE row[p].marks.end    high watermark of partition {p}
\* STATE request[p]          requested cutoff of partition {p} (0: none)
\* STATE refused[p]          cutoff of partition {p} that was answered with an error (0: none)
\* STATE position            position of the consumer (-1: none)
\* STATE lock[p]             lock of partition {p} (-1: free, 1: DeleteRecords, 2: EndTxn)
\* STATE b \in removed       removed but not committed: offset {b.base}..{b.end - 1} of partition {b.p}
\* STATE wants               -
\* STATE removals            -
\* STATE doomed              -
\* STATE cut                 -
\* TERM Earliest(p)      the answer of ListOffsets(Earliest) for partition {p}
\* TERM Latest(p)        the answer of ListOffsets(Latest) for partition {p}
\* REFERENCE Start(p)    the low watermark of partition {p}
\* REFERENCE End(p)      the high watermark of partition {p}
\* TERM Requested = {}   the deletion has succeeded
\* TERM position # None  the consumer has a position
\* HARM NoDeletedFirstRecord: Earliest(p) >= cut[p]  ListOffsets(Earliest) answers {Earliest(p)} and a Fetch returns that record, although the records below {cut[p]} are deleted
\* HARM NoLostRecord: \E b \in batches : Holds(b, p, o)  the record at offset {o} of partition {p} was acknowledged and never deleted, but it is gone
\* HARM NoEndlessReset: position # None  the consumer must reset again
\* HARM NoLockCycle: Deleter \notin Blockers(q)  DeleteRecords holds partition {q} and waits for {p}, while EndTxn holds {p} and waits for {q}
\* HARM OnlyOwnProducersWait: lock[p] = Deleter  DeleteRecords has locked the cluster's row with another partition's watermark, so the producers of partition {p} must wait
\* HARM NoRemovalUnderLock: lock[b.p] # Deleter  DeleteRecords holds the lock of partition {b.p} while it removes records, so producers must wait
\* HARM DeletionSucceeds: Requested = {}  the client is still asking for it
\* HARM NoErrorNoDeletion: Start(p) < refused[p]  the client got an error for cutoff {refused[p]}, but the low watermark of partition {p} is now {Start(p)}
\* HARM NoDeletedAfterSweep: o >= cut[p]  a Fetch returns offset {o} of partition {p}, although the records below {cut[p]} are deleted and nothing is left to remove
\* HARM Frees: b.end > x.below  the removal has succeeded, but the deleted record at offset {b.base} of partition {b.p} is still stored, and not kept for Latest
\* HARM OnlyKeptOrStraddling: b \in KeptOrStraddling  the batch at offset {b.base} of partition {b.p} is wholly deleted and not kept for Latest, but it is still stored
\* HARM NeverRemovesLate: b.id = x.id  the old topic's removal is still to run, and the new topic's record at offset {b.base} lies below its cutoff
\* HARM NeverRemovesBeforeWatermark: lock[p] # Deleter  DeleteRecords is about to remove the record at offset {b.base}, and has yet to write the watermark
\* HARM NeverEndsWithLongBatch: b.end = b.base + 1  the newest batch holds the offsets {b.base} to {b.end - 1}
==============================================================================
