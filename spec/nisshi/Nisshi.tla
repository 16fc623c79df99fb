-------------------------------- MODULE Nisshi --------------------------------
(* DeleteRecords as nisshi's three revisions describe it. Each configuration in
   this directory replaces the operators in which its revision differs from the
   module DeleteRecords, and selects one of the specifications at the end.
   docs/findings.md has the results.

   A batch is what an engine removes as a whole: one record in the SQL engines,
   and one object in an object store. The topic is never deleted. Compaction,
   retention and the fields of an error's reply are left out. Each transaction
   reads the row that it has locked, so the owner and the cache are unused. *)
EXTENDS MCDeleteRecords, FiniteSets

CONSTANTS
    MaxBatch,   \* the most records in a batch
    Timeout     \* the most batches that one statement removes before its timeout

(* The connections whose transactions hold locks for several steps. *)
Deleter     == 1   \* runs DeleteRecords
Coordinator == 2   \* runs EndTxn
ASSUME Servers = {Deleter, Coordinator}

VARIABLES
    request,   \* the cutoffs that the client asks for until it succeeds; 0 for none
    removed,   \* the batches that the Deleter's open transaction has removed
    position   \* the consumer's next offset in partition 0; None until it resets

own == <<request, removed, position>>
all == <<vars, own>>

Start(p) == row[p].marks.start
End(p)   == row[p].marks.end

Stored(p, o) == \E b \in batches : Holds(b, p, o)
Least(S)     == CHOOSE x \in S : \A y \in S : x <= y
Holding(s)   == {p \in Parts : lock[p] = s}
Requested    == {p \in Parts : request[p] > 0}

------------------------------------------------------------------------------
(* THE REPLACEMENTS for operators of DeleteRecords. *)

(* For Earliest, as submitted: the base of the oldest stored batch. *)
OldestStored(p) ==
    LET bases == {b.base : b \in {x \in batches : x.p = p}}
    IN IF bases = {} THEN 0 ELSE Least(bases)

(* For Earliest, after the first review: never below the watermark. *)
OldestStoredFromStart(p) == IF OldestStored(p) < Start(p) THEN Start(p) ELSE OldestStored(p)

(* For Latest, on all engines but SlateDB: the newest record gives the answer,
   and without it the answer is 0. *)
AfterNewestStored(p) == IF Stored(p, End(p) - 1) THEN End(p) ELSE 0

(* A Fetch refuses no offset in any revision. BelowStart is the planned check. *)
Refuses(p, o)    == FALSE
BelowStart(p, o) == o < Start(p)

(* For Fetchable: a Fetch returns whatever is stored, unless it is refused. *)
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

NisshiInit == Init /\ request = [p \in Parts |-> 0] /\ removed = {} /\ position = None

(* A producer needs the partition's row, so it waits while that is locked. *)
AppendBatch(p, end) ==
    LET b == [id |-> topic.id, p |-> p, base |-> End(p), end |-> end] IN
    /\ lock[p] = None /\ end \in End(p) + 1 .. End(p) + MaxBatch
    /\ row' = [row EXCEPT ![p].marks.end = end]
    /\ batches' = batches \cup {b} /\ written' = written \cup {b}
    /\ UNCHANGED <<topic, bookmark, locks, cache, doomed, seen, cut, own>>

(* The client asks for valid cutoffs in some partitions. *)
RequestDeletion(cutoffs) ==
    /\ Requested = {} /\ \E p \in Parts : cutoffs[p] > 0
    /\ \A p \in Parts : cutoffs[p] = 0 \/ cutoffs[p] \in Start(p) + 1 .. End(p)
    /\ request' = cutoffs
    /\ UNCHANGED <<vars, removed, position>>

(* A new consumer, and one whose Fetch was refused, asks for the earliest offset. *)
ResetToEarliest ==
    /\ position = None /\ position' = Earliest(0)
    /\ UNCHANGED <<vars, request, removed>>

FetchRefused ==
    /\ position # None /\ Refuses(0, position) /\ position' = None
    /\ UNCHANGED <<vars, request, removed>>

(* A Fetch that is not refused returns the next record that is stored. *)
FetchRecord(o) ==
    /\ position # None /\ ~Refuses(0, position) /\ position <= o
    /\ \A skipped \in position .. o - 1 : ~Stored(0, skipped)
    /\ Receive(0, o) /\ position' = o + 1
    /\ UNCHANGED <<request, removed>>

GrantLock(s, p) == Lock(s, p) /\ UNCHANGED own

(* EndTxn locks every partition in ascending order, and then commits. It takes
   part only in models that have locks to order. *)
EndTxnWaits(p) ==
    /\ Cardinality(Parts) > 1 /\ p \in Ascending(Parts \ Holding(Coordinator))
    /\ ContinueTransaction(Coordinator, p) /\ UNCHANGED own

EndTxnCommits ==
    /\ Holding(Coordinator) = Parts /\ Unlock(Coordinator)
    /\ UNCHANGED <<db, cache, doomed, seen, acks, own>>

Clients ==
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
    /\ UNCHANGED <<vars, request, position>>

(* The transaction is rolled back, and the client repeats its request. *)
StatementTimesOut ==
    /\ Expired /\ Unlock(Deleter) /\ removed' = {}
    /\ UNCHANGED <<db, cache, doomed, seen, acks, request, position>>

CommitRequest ==
    LET start(p) == IF p \in Requested THEN request[p] ELSE Start(p) IN
    /\ Requested # {} /\ Holding(Deleter) = Requested /\ Unremoved = {}
    /\ row' = [p \in Parts |-> [row[p] EXCEPT !.marks.start = start(p)]]
    /\ cut' = [p \in Parts |-> start(p)]
    /\ batches' = batches \ removed /\ removed' = {}
    /\ Unlock(Deleter) /\ request' = [p \in Parts |-> 0]
    /\ UNCHANGED <<topic, bookmark, cache, doomed, seen, written, position>>

WholeRequest ==
    \/ \E p \in Parts : RequestWaits(p) \/ GrantLock(Deleter, p)
    \/ RemoveInTransaction \/ StatementTimesOut \/ CommitRequest

------------------------------------------------------------------------------
(* THE FINAL REVISION: one short transaction for each watermark. The best-effort
   removal and the periodic sweep are the same step, because either may be late. *)

PartitionWaits(p) == p \in Requested /\ Begin(Deleter, p) /\ UNCHANGED own

WriteWatermark(p) ==
    /\ lock[p] = Deleter /\ Unlock(Deleter)
    /\ row' = [row EXCEPT ![p].marks.start = request[p]]
    /\ request' = [request EXCEPT ![p] = 0]
    /\ UNCHANGED <<topic, batches, bookmark, cache, doomed, seen, written, removed, position>>

CommitWatermark(p) == WriteWatermark(p) /\ cut' = [cut EXCEPT ![p] = request[p]]

SweepBatch(b) ==
    /\ b \in Removable(b.p, Start(b.p)) /\ batches' = batches \ {b}
    /\ UNCHANGED <<topic, row, bookmark, locks, cache, doomed, seen, acks, own>>

EachPartition == \E p \in Parts : PartitionWaits(p) \/ GrantLock(Deleter, p) \/ CommitWatermark(p)

(* The object store, as submitted: the watermark is committed, the listing of the
   objects then fails, and the client gets an error for that partition. *)
ListingFails(p) == WriteWatermark(p) /\ UNCHANGED cut

------------------------------------------------------------------------------
(* THE SPECIFICATIONS. *)

EndTxn == EndTxnCommits \/ \E p \in Parts : EndTxnWaits(p) \/ GrantLock(Coordinator, p)

WholeRequestNext == Clients \/ EndTxn \/ WholeRequest
FinalNext        == Clients \/ EndTxn \/ EachPartition \/ \E b \in batches : SweepBatch(b)
ListingNext      == FinalNext \/ \E p \in Parts : ListingFails(p)

Fairness == WF_all(EndTxn) /\ WF_all(ResetToEarliest)

(* The Deleter's fairness is strong, because EndTxn may take a lock repeatedly. *)
WholeRequestSpec == NisshiInit /\ [][WholeRequestNext]_all /\ Fairness /\ SF_all(WholeRequest)
FinalSpec        == NisshiInit /\ [][FinalNext]_all /\ Fairness /\ SF_all(EachPartition)
ListingSpec      == NisshiInit /\ [][ListingNext]_all

------------------------------------------------------------------------------
(* THE PROPERTIES, beside those of DeleteRecords. *)

(* The first record that a new consumer reads is not a deleted one. *)
NoDeletedFirstRecord == \A p \in Parts : Fetchable(p, Earliest(p)) => Earliest(p) >= cut[p]

(* ListOffsets answers with the watermarks. *)
OffsetsAreWatermarks == \A p \in Parts : Earliest(p) = Start(p) /\ Latest(p) = End(p)

(* Every acknowledged record from the highest acknowledged cutoff on can be fetched. *)
NoLostRecord == \A p \in Parts : \A o \in cut[p] .. End(p) - 1 : Fetchable(p, o)

(* A consumer does not alternate for ever between a refused Fetch and its reset. *)
NoEndlessReset == <>[](position # None)

(* A DeleteRecords request and an EndTxn never wait for each other. *)
NoLockCycle == \A p, q \in Parts :
    wants[Deleter] = p /\ lock[p] = Coordinator /\ wants[Coordinator] = q => lock[q] # Deleter

(* No transaction holds the lock that producers need while it removes records. *)
NoRemovalUnderLock == \A b \in removed : lock[b.p] = None

(* A deletion that the client keeps repeating succeeds in the end. *)
DeletionSucceeds == Requested # {} ~> Requested = {}

(* A deletion that was answered with an error has not moved the start. *)
NoErrorNoDeletion == \A p \in Parts : Start(p) = cut[p]

Swept(p) == Removable(p, Start(p)) = {}

(* Once the sweep has nothing left to remove, a Fetch returns no deleted record. *)
NoDeletedAfterSweep == \A p \in Parts, o \in Offsets : Swept(p) /\ Fetchable(p, o) => o >= cut[p]

(* After the sweep, only the kept batch and a batch that straddles the start hold
   deleted records. *)
OnlyKeptOrStraddling == \A b \in batches :
    Swept(b.p) /\ b.base < cut[b.p] => Kept(b) \/ b.end > cut[b.p]

\* The words in which a counterexample reports these expressions.
\* REFERENCE cut[p]    the highest acknowledged cutoff
\* TERM Start(p)       the low watermark of partition {p}
\* REFERENCE End(p)    the high watermark of partition {p}
\* TERM Earliest(p)    the answer of ListOffsets(Earliest) for partition {p}
\* TERM Latest(p)      the answer of ListOffsets(Latest) for partition {p}
\* TERM lock[b.p]      the connection that has locked partition {b.p} (-1: none)
\* TERM lock[q]        the connection for whose lock EndTxn waits
==============================================================================
