----------------------------- MODULE Properties -----------------------------
(* The named properties, stated once for all levels of the specification. Each
   level defines the variables below from its own; see the modules in
   refinement/.

   truth[n + 1] is the contract's state after op n of the committed log. The
   payload of a message is the number of the op that appended it. *)
EXTENDS Integers, Sequences, FiniteSets

CONSTANTS Replicas, Owners, Callers

VARIABLES
    truth,
    did,         \* the name of the last action
    \* Of each replica:
    running,     \* it has booted
    serving,     \* it answers reads
    applied, gen, boundary, start, end,
    top,         \* the highest generation that it has ever completed
    bm,          \* for each key, the op that wrote the bookmark and its offset, or -1
    msgs,        \* the readable messages, as pairs <<offset, payload>>
    seen,        \* for each session, the offset in its first reply, or -1
    marker,      \* [st, g, p]
    dirs,        \* the directories on its disk: [g, applied]
    safe,        \* the messages that no crash can remove
    safeAt,      \* the op through which `safe` must be complete
    marks        \* bookmark entries on its disk: [op, key, o]

At(n)       == truth[n + 1]
Known       == Len(truth) - 1
Latest      == truth[Len(truth)]
GenAfter(n) == At(n).gen
Shown(c)    == {<<c.start + j - 1, c.msgs[j].p>> : j \in DOMAIN c.msgs}
EndOf(c)    == c.start + Len(c.msgs)
Serving     == {r \in Replicas : serving[r]}
Up          == {r \in Replicas : running[r]}
InTruth(r)  == gen[r] = GenAfter(applied[r])

(* The op that started the generation of op n, or 0 for the first generation. *)
BoundaryAt(n) ==
    LET begun == {x \in 1 .. n : GenAfter(x) = GenAfter(n) /\ GenAfter(x - 1) # GenAfter(x)}
    IN IF begun = {} THEN 0 ELSE CHOOSE x \in begun : TRUE

-----------------------------------------------------------------------------
(* On a serving replica, the messages, the bookmarks and the marker belong to
   one generation. *)
HistoryAgreement ==
    \A r \in Serving :
        /\ marker[r].st # "begun" => marker[r].g = gen[r]
        /\ \A x \in msgs[r] : GenAfter(x[2]) = gen[r]
        /\ \A k \in Owners : bm[r][k].o # -1 => GenAfter(bm[r][k].op) = gen[r]

(* A replica that has completed a purge never shows an older message. *)
NoResurrectedMessage ==
    \A r \in Serving : \A x \in msgs[r] : GenAfter(x[2]) >= top[r]

(* A bookmark is never visible outside the generation in which it was stored. *)
NoResurrectedBookmark ==
    \A r \in Up, k \in Owners : bm[r][k].o # -1 => GenAfter(bm[r][k].op) = gen[r]

(* Neither a retry nor recovery removes a message that was appended after the
   boundary. *)
NoFreshLoss ==
    \A r \in Up : gen[r] = GenAfter(safeAt[r]) => Shown(At(safeAt[r])) \subseteq safe[r]

(* A serving replica shows every message of its generation that it has applied. *)
NoHiddenFresh ==
    \A r \in Serving : InTruth(r) => Shown(At(applied[r])) \subseteq msgs[r]

(* A repeated purge changes nothing. *)
RetryIdempotent ==
    [][ did' = "PurgeDuplicate" =>
            UNCHANGED <<gen, boundary, start, end, msgs, bm, seen, marker>> ]_<<applied, did>>

(* The applied generation never falls, and never exceeds the committed one. *)
GenerationMonotone ==
    \A r \in Up : top[r] <= gen[r] /\ gen[r] <= GenAfter(Known)

(* If the marker is complete, the new directory and its checkpoint are durable. *)
CompletionLast ==
    \A r \in Replicas : marker[r].st = "complete" =>
        \E f \in dirs[r] : f.g = marker[r].g /\ f.applied >= marker[r].p

(* Until a purge is complete, neither the applied op nor the generation passes
   it. *)
NoErrorNoAdvance ==
    \A r \in Up : marker[r].st = "begun" => gen[r] < marker[r].g /\ applied[r] < marker[r].p

(* The boundary is the purge's own op number, so it hides no later op. *)
BoundaryScope ==
    \A r \in Up : InTruth(r) => boundary[r] = BoundaryAt(applied[r])

(* For each generation all replicas discard the same ops. *)
BoundaryAgreement ==
    \A r, s \in Up : gen[r] = gen[s] => boundary[r] = boundary[s]

(* A position names the same message on all replicas. *)
OffsetUnique ==
    \A r, s \in Serving : gen[r] = gen[s] =>
        \A x \in msgs[r], y \in msgs[s] : x[1] = y[1] => x[2] = y[2]

(* Durable bookmarks hold only committed values. *)
CommittedOnlyDurable ==
    \A r \in Replicas : \A e \in marks[r] : e.op <= Known /\ At(e.op).bm[e.key] = e.o

(* A bookmark lies below the end offset, so an empty generation has none. *)
BookmarkBound ==
    \A r \in Serving, k \in Owners : bm[r][k].o # -1 => bm[r][k].o < end[r]

(* The bookmark is the contract's, so a poll skips only what its consumer has
   committed. *)
NextContract ==
    \A r \in Serving : InTruth(r) => \A k \in Owners : bm[r][k].o = At(applied[r]).bm[k]

(* An offset that was read in one generation is never committed in another. *)
NoLateProgress ==
    \A r \in Up, k \in Owners : bm[r][k].o # -1 => bm[r][k].o = At(bm[r][k].op).bm[k]

(* A request with a sequence number is executed at most once, and repeats get
   the first reply. *)
SessionOnce ==
    \A r \in Up, s \in Callers :
        LET reply == At(applied[r]).sess[s].reply
        IN seen[r][s] = IF "pos" \in DOMAIN reply THEN reply.pos.o ELSE -1

(* The start and end offsets are the contract's, as of the applied op. *)
EarliestIsStart ==
    \A r \in Serving : InTruth(r) =>
        start[r] = At(applied[r]).start /\ end[r] = EndOf(At(applied[r]))

(* The step keeps the incarnation and the generation. *)
SameGeneration == Latest'.inc = Latest.inc /\ Latest'.gen = Latest.gen

(* Committed ops are never dropped or replaced within an incarnation. *)
CommittedPrefixSafe ==
    [][ truth' # truth /\ Latest'.inc = Latest.inc =>
            Len(truth) <= Len(truth') /\ \A n \in DOMAIN truth : truth'[n] = truth[n] ]_truth

(* Within a generation the start offset never falls. *)
StartMonotone == [][ SameGeneration => Latest.start <= Latest'.start ]_truth

(* Within a generation the end offset never falls. *)
LatestMonotone == [][ SameGeneration => EndOf(Latest) <= EndOf(Latest)' ]_truth

(* An auto-commit never lowers a bookmark. *)
AutoCommitMonotone ==
    [][ did' = "PollAutoCommit" => \A k \in Owners : Latest.bm[k] <= Latest'.bm[k] ]_truth

(* Two names have a definition for each level.

   Exact is Effects!HoldsExactly in the four ...Shows modules that define it, which
   differ in when it applies and where the messages are. The proved modules cannot
   import it, and ResetRecordGroup has no single contract state, because floors differ.

   NoStuckReplica is about journals in Recovery, about the only replica that may install
   a snapshot in MCTransferLiveness, and about every running replica in
   SIMTransferLiveness. *)

\* The words in which a counterexample reports these expressions.
\* TERM gen[r]                       the generation of replica {r}
\* TERM gen[s]                       the generation of replica {s}
\* REFERENCE top[r]                  the last generation that replica {r} completed
\* TERM applied[r]                   the applied op of replica {r}
\* TERM boundary[r]                  the boundary of replica {r}
\* TERM boundary[s]                  the boundary of replica {s}
\* TERM start[r]                     the start offset of replica {r}
\* TERM end[r]                       the end offset of replica {r}
\* TERM marker[r].g                  the generation in the marker of replica {r}
\* TERM marker[r].p                  the op in the marker of replica {r}
\* TERM bm[r][k].o                   the bookmark of {k} on replica {r} (-1: none)
\* TERM seen[r][s]                   the offset that replica {r} remembers for session {s} (-1: none)
\* TERM msgs[r]                      the set of <<offset, op>> that replica {r} shows
\* TERM safe[r]                      the set of <<offset, op>> that is durable on replica {r}
\* TERM x[2]                         the op of the message at offset {x[1]} on replica {r}
\* TERM y[2]                         the op of the message at offset {y[1]} on replica {s}
\* TERM e.op                         the op of a stored bookmark of {e.key}
\* TERM e.o                          the stored bookmark of {e.key} on replica {r} (-1: none)
\* REFERENCE Known                   the last committed op
\* REFERENCE GenAfter(Known)         the committed generation
\* TERM GenAfter(x[2])               the generation of message m{x[2]}, which replica {r} shows at offset {x[1]},
\* TERM GenAfter(bm[r][k].op)        the generation in which op {bm[r][k].op} stored the bookmark of {k}
\* REFERENCE BoundaryAt(applied[r])  the op that began the generation of op {applied[r]}
\* REFERENCE At(applied[r]).start    the contract's after op {applied[r]}
\* REFERENCE EndOf(At(applied[r]))   the contract's after op {applied[r]}
\* REFERENCE At(applied[r]).bm[k]    the contract's after op {applied[r]}
\* REFERENCE At(bm[r][k].op).bm[k]   the contract's after op {bm[r][k].op}, which stored it
\* REFERENCE At(e.op).bm[e.key]      the contract's bookmark of {e.key} after op {e.op} (-1: none)
\* REFERENCE Shown(At(applied[r]))   the contract's messages after op {applied[r]}
\* REFERENCE Shown(At(safeAt[r]))    the contract's messages after op {safeAt[r]}
\* REFERENCE IF "pos" \in DOMAIN reply THEN reply.pos.o ELSE -1  the offset in the session's reply
\* TERM \E f \in dirs[r] : f.g = marker[r].g /\ f.applied >= marker[r].p  replica {r} has a directory of generation {marker[r].g} with a checkpoint at op {marker[r].p} or later
\* TERM dirs[r]                      the set of its directories
\* HARM NoFreshLoss: Shown(At(safeAt[r])) \subseteq safe[r]  replica {r} lacks a durable copy of a message at its right offset: after op {safeAt[r]}, its durable messages are {safe[r]}, but must include {Shown(At(safeAt[r]))} (each is <<offset, op>>)
\* HARM NoHiddenFresh: Shown(At(applied[r])) \subseteq msgs[r]  replica {r} hides a message or has changed its offset: after op {applied[r]}, it shows {msgs[r]}, but must show at least {Shown(At(applied[r]))} (each is <<offset, op>>)
=============================================================================
