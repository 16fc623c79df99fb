----------------------------- MODULE MCLongLogs -----------------------------
(* The number of logs grows exponentially with their length, so a model can try
   all of them only up to two or three ops. Many wrong rules need more: a purged
   bookmark alone takes an append, a store and a purge. The MC...Long modules
   therefore add these fixed logs, in which every field of a replica's state
   changes before a purge, a boot or an install has to replace it. *)
EXTENDS Effects

(* Two consumers, and two producers if the model has sessions. *)
KeyA      == CHOOSE k \in Keys : TRUE
KeyB      == CHOOSE k \in Keys : k # KeyA \/ Keys = {k}
ProducerA == IF Sessions = {} THEN NoSession ELSE CHOOSE s \in Sessions : TRUE
ProducerB == IF Sessions = {} THEN NoSession ELSE CHOOSE s \in Sessions : s # ProducerA
Producers == <<ProducerA, ProducerB>>

(* A purge removes a batch, a bookmark and a start offset. After a new message,
   both the purge and the first append are retried. *)
RetryLog ==
    <<AppendOp(ProducerA, 2), CommitOp(KeyA, 1), AdvanceOp(1), PurgeOp(1),
      AppendOp(ProducerB, 1), PurgeOp(1), AppendOp(ProducerA, 2)>>

(* Two consumers store, raise and delete different bookmarks. *)
BookmarkOpsLog ==
    <<AppendOp(NoSession, 1), AppendOp(ProducerB, 2), StoreOp(KeyB, -1, 0), CommitOp(KeyA, 2),
      CommitOp(KeyA, 2), DeleteOp(KeyB)>>

(* A store of the old generation and one of the new, a purge whose precondition
   fails, and one that skips its generation. *)
GenerationLog ==
    <<PurgeOp(1), AppendOp(ProducerA, 1), StoreOp(KeyA, 0, 0), StoreOp(KeyB, 1, 0),
      SettleOp(2), PurgeOp(3)>>

(* A consumer begins below the start offset, and everything is deleted. *)
DeletionLog ==
    <<AppendOp(NoSession, 2), AdvanceOp(1), CommitOp(KeyB, 1), AdvanceOp(-1), StoreOp(KeyA, -1, 2)>>

WithPurges    == {RetryLog, GenerationLog}
WithoutPurges == {BookmarkOpsLog, DeletionLog}

(* A configuration may replace this set. *)
LongLogs == WithPurges \cup WithoutPurges

OpsIn(l)     == {l[n] : n \in DOMAIN l}
LongOps      == UNION {OpsIn(l) : l \in LongLogs}
LongPrefixes == UNION {{SubSeq(l, 1, n) : n \in 0 .. Len(l)} : l \in LongLogs}
LongRequests == UNION {{RequestOf(n, l[n]) : n \in DOMAIN l} : l \in LongLogs}

(* Log l has at most `most` ops, all from the set `ops`. *)
IsShort(l, most, ops) == Len(l) <= most /\ OpsIn(l) \subseteq ops

(* A long log continues l with a purge to generation g or a later one. *)
PurgeFollows(l, g) == {o \in LongOps : o.k = "purge" /\ o.g >= g /\ Append(l, o) \in LongPrefixes} # {}

(* State m and the segment entries `segs` hold exactly the contract's state c. *)
Matches(m, segs, c) ==
    /\ <<m.gen, m.settled, m.start, m.end>> = <<c.gen, c.settled, c.start, End(c)>>
    /\ \A k \in Keys : m.bm[k].o = c.bm[k]
    /\ Readable(segs, m.applied, m.start) = {<<c.start + j - 1, c.msgs[j].p>> : j \in DOMAIN c.msgs}
=============================================================================
