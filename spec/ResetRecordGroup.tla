--------------------------- MODULE ResetRecordGroup ---------------------------
(* The `reset-record` design on several replicas with one agreed log. It shows
   what the design cannot guarantee. Each replica learns of a purge at its own
   time and takes the end of its journal as the floor, so floors differ whenever
   journals do, without any crash, loss or retry.

   The log is that of the latest leader (see AgreedLog), and clients ask the
   leader. One consumer reads, and may store its progress at any later time:
   with its generation or, if Bare, as a plain offset. A second consumer polls
   with auto-commit. Each session has one append, which it may repeat.

   A purge and a boot are one step each, because ResetRecord shows that a crash
   leaves a replica either unchanged or purged. A retry after the reset changes
   nothing and is left out. Of the losses under the `replicated` policy, only
   that of all journals at once is modelled (BeginSequence). *)
EXTENDS Integers, Sequences, FiniteSets, TLC

CONSTANTS
    Replicas,
    Ops,         \* the ops that clients may propose besides stores: "append",
                 \* "advance", "commit", "delete", "other"
    Bare,        \* whether clients send plain offsets
    KeepFloor    \* variant: the floor is kept when op numbers restart

VARIABLES
    log,         \* ops that the leader journaled: see Entries
    commit,      \* how many of them a majority has journaled
    leader,
    intent,      \* highest generation on the metadata plane
    rep,         \* per replica: see Blank
    progress,    \* how far the consumer has read: [era, o, ids], with generation
                 \* `era`; o = -1 if it has read nothing
    last,
    ghost_made,  \* the number of proposed appends, which gives each message its id
    ghost_told,  \* what clients have been told: message `id` is at offset o of
                 \* generation g
    ghost_seen,  \* the highest generation in a reply, with its start and end offsets
    ghost_seqs,  \* how often op numbers have restarted
    ghost_down,  \* crashes
    ghost_terms  \* leaders after the first

store  == <<log, commit, leader, intent, rep, progress>>
ghosts == <<ghost_made, ghost_told, ghost_seen, ghost_seqs, ghost_down, ghost_terms>>
vars   == <<store, last, ghosts>>

Nowhere == [era |-> 0, o |-> -1, ids |-> {}]

(* `msgs` holds the generation's messages from offset 0, and `start` hides a
   prefix. `old` is the previous generation with its end offset; ops at or below
   the floor are answered as if they belonged to it. `bm` and `auto` are the two
   consumers' bookmarks, and `seen` holds the sessions whose append is applied. *)
Blank == [up |-> TRUE, held |-> 0, applied |-> 0, gen |-> 0, floor |-> 0,
          msgs |-> <<>>, start |-> 0, bm |-> Nowhere, old |-> [g |-> 0, end |-> 0],
          auto |-> -1, seen |-> {}]

(* A model replaces these operators to bound its state space. *)
MayPropose(k)   == TRUE
MayAsk(g)       == TRUE
MayLead(r)      == TRUE
MayCrash(S)     == TRUE
MayLosePower(S) == TRUE
MayBegin        == TRUE
Sessions        == {}

Init ==
    /\ log = <<>>
    /\ commit = 0
    /\ leader \in Replicas
    /\ intent = 0
    /\ rep = [r \in Replicas |-> Blank]
    /\ progress = Nowhere
    /\ last = [a |-> "Init"]
    /\ ghost_made = 0
    /\ ghost_told = {}
    /\ ghost_seen = [g |-> 0, start |-> 0, end |-> 0]
    /\ ghost_seqs = 0
    /\ ghost_down = 0
    /\ ghost_terms = 0

Majority(S) == 2 * Cardinality(S) > Cardinality(Replicas)
Most(a, b)  == IF a > b THEN a ELSE b
Fewest(a, b) == IF a < b THEN a ELSE b
Leads(r)    == r = leader /\ rep[r].up

(* Op e enters the leader's journal. *)
Journaled(e) ==
    /\ log' = Append(log, e)
    /\ rep' = [rep EXCEPT ![leader].held = Len(log) + 1]
    /\ UNCHANGED <<commit, leader, intent>>

(* The ops of kind k that the leader may journal now. *)
Entries(k) ==
    LET e == [k |-> k, id |-> ghost_made + 1, era |-> rep[leader].gen, o |-> -1, ids |-> {}]
    IN CASE k = "append" -> {e} \cup {e @@ [session |-> s] : s \in Sessions}
         [] k = "delete" -> {e @@ [key |-> key] : key \in {"bm", "auto"}}
         [] OTHER        -> {e}

(* The session of op e, as a set of at most one. *)
SessionOf(e) == IF "session" \in DOMAIN e THEN {e.session} ELSE {}

-----------------------------------------------------------------------------
(* ACTION Propose
   The leader journals a client's append of one message, a deletion of all
   records, an auto-commit poll of all messages, or the deletion of a bookmark.
   Go: impl/replica.propose *)
Propose(k) ==
    /\ Leads(leader)
    /\ MayPropose(k)
    /\ ghost_made' = ghost_made + 1
    /\ \E e \in Entries(k) : Journaled(e)
    /\ last' = [a |-> "Propose", k |-> k]
    /\ UNCHANGED <<progress, ghost_told, ghost_seen, ghost_seqs, ghost_down, ghost_terms>>

(* ACTION StoreProgress
   The leader journals a bookmark at the position that the consumer has reached.
   Go: impl/replica.propose *)
StoreProgress ==
    /\ Leads(leader)
    /\ MayPropose("store")
    /\ progress.o # -1
    /\ Journaled([k |-> "store", id |-> 0, era |-> progress.era, o |-> progress.o, ids |-> progress.ids])
    /\ progress' = Nowhere
    /\ last' = [a |-> "StoreProgress"]
    /\ UNCHANGED ghosts

(* ACTION Receive
   Replica r journals the next op.
   Go: impl/replica.writeBatch *)
Receive(r) ==
    /\ rep[r].up
    /\ rep[leader].up
    /\ rep[r].held < Len(log)
    /\ rep' = [rep EXCEPT ![r].held = @ + 1]
    /\ last' = [a |-> "Receive", r |-> r]
    /\ UNCHANGED <<log, commit, leader, intent, progress, ghosts>>

(* ACTION Commit
   A majority has journaled the next op.
   Go: impl/replica.consensusStage *)
Commit ==
    /\ rep[leader].up
    /\ commit < Len(log)
    /\ Majority({r \in Replicas : rep[r].held > commit})
    /\ commit' = commit + 1
    /\ last' = [a |-> "Commit"]
    /\ UNCHANGED <<log, leader, intent, rep, progress, ghosts>>

(* ACTION RequestPurge
   The intent for generation g commits on the metadata plane, and the client
   gets its reply. *)
RequestPurge(g) ==
    /\ g > intent
    /\ MayAsk(g)
    /\ intent' = g
    /\ last' = [a |-> "RequestPurge", g |-> g]
    /\ UNCHANGED <<log, commit, leader, rep, progress, ghosts>>

(* Replica state f after op e, which is above its floor. *)
Upon(f, e) ==
    CASE e.k = "append"  -> [f EXCEPT !.msgs = Append(@, e.id)]
      [] e.k = "advance" -> [f EXCEPT !.start = Len(f.msgs)]
      [] e.k = "store"   ->
            IF (Bare \/ e.era = f.gen) /\ e.o < Len(f.msgs)
            THEN [f EXCEPT !.bm = [era |-> e.era, o |-> e.o, ids |-> e.ids]] ELSE f
      [] e.k = "commit"  -> IF f.start < Len(f.msgs) THEN [f EXCEPT !.auto = Len(f.msgs) - 1] ELSE f
      [] e.k = "delete"  -> IF e.key = "bm" THEN [f EXCEPT !.bm = Nowhere] ELSE [f EXCEPT !.auto = -1]
      [] e.k = "other"   -> f

(* The position that replica f gives to the append e at op n. *)
Placed(f, n, e) ==
    IF n <= f.floor THEN [g |-> f.old.g, o |-> f.old.end, id |-> e.id]
    ELSE [g |-> f.gen, o |-> Len(f.msgs), id |-> e.id]

(* ACTION Apply
   Replica r applies the next committed op, or skips it if it is at or below the
   floor. The leader tells the client of an append its position. A repeated
   append has no effect, even if the first was skipped; its reply is left out.
   Go: impl/replica.apply *)
Apply(r) ==
    /\ rep[r].up
    /\ rep[r].applied < Fewest(commit, rep[r].held)
    /\ LET f == rep[r]
           n == f.applied + 1
           e == log[n]
           again == SessionOf(e) \cap f.seen # {}
           h == IF again THEN f
                ELSE IF n > f.floor THEN Upon(f, e)
                ELSE IF e.k = "append" THEN [f EXCEPT !.old.end = @ + 1] ELSE f
       IN /\ rep' = [rep EXCEPT ![r] = [h EXCEPT !.applied = n, !.seen = @ \cup SessionOf(e)]]
          /\ ghost_told' = IF r = leader /\ e.k = "append" /\ ~again THEN ghost_told \cup {Placed(f, n, e)}
                           ELSE ghost_told
    /\ last' = [a |-> "Apply", r |-> r]
    /\ UNCHANGED <<log, commit, leader, intent, progress, ghost_made, ghost_seen, ghost_seqs, ghost_down, ghost_terms>>

(* The last op in replica f's journal. Trace validation takes it from the event. *)
FloorOf(f) == f.held

(* ACTION PurgeLocally
   Replica r learns of the intent and purges, with the end of its journal as the
   floor. This is the design's flaw: nothing makes two replicas choose the same
   floor.
   Go: impl/storage/engine/flat.Purge *)
PurgeLocally(r, g) ==
    /\ rep[r].up
    /\ g <= intent
    /\ g > rep[r].gen
    /\ LET f == rep[r]
       IN rep' = [rep EXCEPT ![r] = [f EXCEPT !.gen = g, !.floor = FloorOf(f), !.msgs = <<>>, !.start = 0,
                                             !.bm = Nowhere, !.auto = -1,
                                             !.old = [g |-> f.gen, end |-> Len(f.msgs)]]]
    /\ last' = [a |-> "PurgeLocally", r |-> r, g |-> g]
    /\ UNCHANGED <<log, commit, leader, intent, progress, ghosts>>

(* The readable messages of replica f, with their positions. *)
Shown(f) == {[g |-> f.gen, o |-> i - 1, id |-> f.msgs[i]] : i \in f.start + 1 .. Len(f.msgs)}

(* A leader that has applied every committed op answers reads. *)
Serves(r) == Leads(r) /\ rep[r].applied = commit

(* ACTION Answer
   The leader gives the consumer the start and end offsets, and all messages
   after its bookmark.
   Go: impl/replica.served *)
Answer ==
    /\ Serves(leader)
    /\ LET f    == rep[leader]
           from == Most(f.start, f.bm.o + 1)
           read == {x \in Shown(f) : x.o >= from}
       IN /\ ghost_told' = ghost_told \cup read
          /\ ghost_seen' = IF f.gen >= ghost_seen.g THEN [g |-> f.gen, start |-> f.start, end |-> Len(f.msgs)]
                           ELSE ghost_seen
          /\ progress' = IF read = {} THEN progress
                         ELSE [era |-> f.gen, o |-> Len(f.msgs) - 1,
                               ids |-> {x.id : x \in read} \cup (IF f.bm.o = -1 THEN {} ELSE f.bm.ids)]
    /\ last' = [a |-> "Answer"]
    /\ UNCHANGED <<log, commit, leader, intent, rep, ghost_made, ghost_seqs, ghost_down, ghost_terms>>

(* ACTION BecomeLeader
   Replica r wins an election, with a journal at least as long as those of a
   running majority. Its journal becomes the log, and clients now see the result
   of its floor.
   Go: impl/replica.followRole *)
BecomeLeader(r) ==
    /\ r # leader
    /\ rep[r].up
    /\ MayLead(r)
    /\ Majority({q \in Replicas : rep[q].up /\ rep[q].held <= rep[r].held})
    /\ leader' = r
    /\ log' = SubSeq(log, 1, rep[r].held)
    /\ rep' = [q \in Replicas |-> [rep[q] EXCEPT !.held = Fewest(@, rep[r].held)]]
    /\ ghost_terms' = ghost_terms + 1
    /\ last' = [a |-> "BecomeLeader", r |-> r]
    /\ UNCHANGED <<commit, intent, progress, ghost_made, ghost_told, ghost_seen, ghost_seqs, ghost_down>>

(* The replicas of S stop together. *)
Stop(S) ==
    /\ S # {}
    /\ \A r \in S : rep[r].up
    /\ rep' = [r \in Replicas |-> [rep[r] EXCEPT !.up = @ /\ r \notin S]]
    /\ ghost_down' = ghost_down + 1
    /\ UNCHANGED <<log, commit, leader, intent, progress, ghost_made, ghost_told, ghost_seen, ghost_seqs, ghost_terms>>

(* ACTION ProcessCrash
   The processes of the replicas in S die. *)
ProcessCrash ==
    \E S \in SUBSET Replicas :
        /\ MayCrash(S)
        /\ Stop(S)
        /\ last' = [a |-> "ProcessCrash", s |-> S]

(* ACTION PowerLoss
   The replicas in S lose power together, with synced journals. *)
PowerLoss ==
    \E S \in SUBSET Replicas :
        /\ MayLosePower(S)
        /\ Stop(S)
        /\ last' = [a |-> "PowerLoss", s |-> S]

(* ACTION Boot
   Replica r restarts in its previous state.
   Go: impl/replica.Open *)
Boot(r) ==
    /\ ~rep[r].up
    /\ rep' = [rep EXCEPT ![r].up = TRUE]
    /\ last' = [a |-> "Boot", r |-> r]
    /\ UNCHANGED <<log, commit, leader, intent, progress, ghosts>>

(* ACTION BeginSequence
   All replicas lose power with unsynced journals, so op numbers restart at 1.
   Only the purge records remain. The policy promised clients nothing, so their
   history restarts too, although their old positions would still be accepted. *)
BeginSequence(r) ==
    /\ MayBegin
    /\ log # <<>>
    /\ log' = <<>>
    /\ commit' = 0
    /\ leader' = r
    /\ rep' = [q \in Replicas |-> [Blank EXCEPT !.gen = rep[q].gen, !.floor = IF KeepFloor THEN rep[q].floor ELSE 0,
                                               !.old = [g |-> rep[q].old.g, end |-> 0]]]
    /\ progress' = Nowhere
    /\ ghost_told' = {}
    /\ ghost_seen' = [g |-> 0, start |-> 0, end |-> 0]
    /\ ghost_seqs' = ghost_seqs + 1
    /\ last' = [a |-> "BeginSequence", r |-> r]
    /\ UNCHANGED <<intent, ghost_made, ghost_down, ghost_terms>>

Next ==
    \/ \E k \in Ops : Propose(k)
    \/ StoreProgress
    \/ \E r \in Replicas : Receive(r)
    \/ Commit
    \/ RequestPurge(intent + 1)
    \/ \E r \in Replicas : Apply(r)
    \/ \E r \in Replicas : PurgeLocally(r, intent)
    \/ Answer
    \/ \E r \in Replicas : BecomeLeader(r)
    \/ ProcessCrash
    \/ PowerLoss
    \/ \E r \in Replicas : Boot(r)
    \/ \E r \in Replicas : BeginSequence(r)

Spec == Init /\ [][Next]_vars

TypeOK ==
    /\ \A n \in 1 .. Len(log) :
        /\ log[n].k \in {"append", "advance", "store", "commit", "delete", "other"}
        /\ log[n].id \in 0 .. ghost_made /\ log[n].era \in 0 .. intent
    /\ commit \in 0 .. Len(log)
    /\ leader \in Replicas
    /\ progress.era \in 0 .. intent /\ progress.o >= -1
    /\ \A r \in Replicas :
        LET f == rep[r]
        IN /\ f.up \in BOOLEAN
           /\ f.held \in 0 .. Len(log) /\ f.applied \in 0 .. f.held
           /\ f.gen \in 0 .. intent /\ f.floor \in Nat
           /\ f.msgs \in Seq(Nat) /\ f.start \in 0 .. Len(f.msgs)
           /\ f.bm.o >= -1 /\ f.auto >= -1 /\ f.seen \subseteq Sessions

-----------------------------------------------------------------------------
(* The named properties, for several replicas and their clients. *)
Up    == {r \in Replicas : rep[r].up}
Shows == UNION {Shown(rep[r]) : r \in Up}
Ids(f) == {f.msgs[i] : i \in DOMAIN f.msgs}

(* Op n repeats an earlier append of its session. *)
Repeats(n) == \E s \in SessionOf(log[n]) : \E m \in 1 .. n - 1 : s \in SessionOf(log[m])

(* No replica is in an uncommitted generation, and no reply returns to an older
   one. *)
GenerationMonotone ==
    /\ \A r \in Replicas : rep[r].gen <= intent
    /\ Serves(leader) => rep[leader].gen >= ghost_seen.g

(* A replica shows no message that a client knows to be of an older generation. *)
NoResurrectedMessage ==
    \A x \in Shows, y \in ghost_told : x.id = y.id => x.g <= y.g

(* If a message was proposed in a generation, or some replica shows it there,
   then every replica in that generation that has applied its op shows it. *)
NoHiddenFresh ==
    \A r \in Up : \A n \in 1 .. rep[r].applied :
        LET e == log[n]
        IN e.k = "append" /\ (e.era = rep[r].gen
                               \/ \E s \in Up : rep[s].gen = rep[r].gen /\ e.id \in Ids(rep[s]))
           => e.id \in Ids(rep[r]) \/ Repeats(n)

(* For each generation all replicas discard the same ops. *)
BoundaryAgreement ==
    \A r, s \in Replicas : rep[r].gen = rep[s].gen => rep[r].floor = rep[s].floor

(* A position never names two messages. *)
OffsetUnique ==
    LET all == Shows \cup ghost_told
    IN \A x, y \in all : x.g = y.g /\ x.o = y.o => x.id = y.id

(* A request is executed once: a message has one position in a generation. *)
SessionOnce ==
    LET all == Shows \cup ghost_told
    IN \A x, y \in all : x.g = y.g /\ x.id = y.id => x.o = y.o

(* A message that a client knows of is on every up-to-date replica in its
   generation. *)
AckDurable ==
    \A r \in Up, x \in ghost_told :
        rep[r].gen = x.g /\ rep[r].applied = commit => Len(rep[r].msgs) > x.o

(* Committed ops are never dropped or replaced until op numbers restart. *)
CommittedPrefixSafe ==
    [][ ghost_seqs' = ghost_seqs => commit <= Len(log') /\ SubSeq(log', 1, commit) = SubSeq(log, 1, commit) ]_store

(* The log behaves as Agreement specifies, except that it is empty after op
   numbers restart. *)
Consensus == INSTANCE Agreement
RefinesAgreement ==
    /\ Consensus!AgreementInit
    /\ [][ IF ghost_seqs' = ghost_seqs THEN Consensus!AgreementNext \/ Consensus!Replace
           ELSE log' = <<>> /\ commit' = 0 ]_<<log, commit>>

(* Only a replica that has applied every committed op answers. *)
NoPhantomEmpty == [][ last'.a = "Answer" => rep[leader].applied = commit ]_<<store, last>>

(* Within a generation, the start and end offsets in replies never fall. *)
StartMonotone ==
    Serves(leader) /\ rep[leader].gen = ghost_seen.g => rep[leader].start >= ghost_seen.start

LatestMonotone ==
    Serves(leader) /\ rep[leader].gen = ghost_seen.g => Len(rep[leader].msgs) >= ghost_seen.end

(* A bookmark lies below the end offset. *)
BookmarkBound == \A r \in Up : Most(rep[r].bm.o, rep[r].auto) < Len(rep[r].msgs)

(* An offset that was read in one generation is never committed in another. *)
NoLateProgress == \A r \in Up : rep[r].bm.o # -1 => rep[r].bm.era = rep[r].gen

(* `next` skips no message that the consumer had not read when it stored its progress. *)
NextContract ==
    LET f == rep[leader]
    IN Serves(leader) => \A i \in f.start + 1 .. f.bm.o + 1 : f.msgs[i] \in f.bm.ids

(* Necessary conditions for linearizability: each message has one position, none
   goes missing, and nothing moves back. A violation shows that no valid order
   exists; a pass does not show that one does. *)
Linearizable ==
    /\ \A x, y \in ghost_told : (x.g = y.g /\ x.o = y.o) <=> x.id = y.id
    /\ GenerationMonotone /\ StartMonotone /\ LatestMonotone
    /\ Serves(leader) => \A x \in ghost_told :
            x.g = rep[leader].gen /\ x.o >= rep[leader].start => x \in Shown(rep[leader])

(* The numbers of the ops of kind k above the floor of state f, through op n. *)
OpsAbove(f, k, n) == SelectSeq([m \in 1 .. n |-> m], LAMBDA m : m > f.floor /\ log[m].k = k /\ ~Repeats(m))

(* State f has exactly the messages above its floor, and starts behind those that
   the last deletion found. Each bookmark is that of the last op that could change
   it. Sessions do not depend on the floor. *)
FollowsLog(f) ==
    LET Last(S)    == CHOOSE n \in S \cup {0} : \A m \in S : m <= n
        EndAt(n)   == Len(OpsAbove(f, "append", n))
        StartAt(n) == EndAt(Last({m \in f.floor + 1 .. n : log[m].k = "advance"}))
        Of(k)      == {n \in f.floor + 1 .. f.applied : log[n].k = k}
        Deleted(b) == Last({n \in Of("delete") : log[n].key = b})
        appends    == OpsAbove(f, "append", f.applied)
        stored     == Last({n \in Of("store") : (Bare \/ log[n].era = f.gen) /\ log[n].o < EndAt(n)})
        polled     == Last({n \in Of("commit") : StartAt(n) < EndAt(n)})
    IN /\ f.msgs = [j \in DOMAIN appends |-> log[appends[j]].id]
       /\ f.start = StartAt(f.applied)
       /\ f.bm.o = IF stored > Deleted("bm") THEN log[stored].o ELSE -1
       /\ f.auto = IF polled > Deleted("auto") THEN EndAt(polled) - 1 ELSE -1
       /\ f.seen = UNION {SessionOf(log[n]) : n \in 1 .. f.applied}

(* The winner of an election leads, and a new floor is an op of the journal. A view
   that omits `last` must include this formula. *)
LastStepExact ==
    /\ last.a \in {"BecomeLeader", "BeginSequence"} => leader = last.r
    /\ last.a = "PurgeLocally" => rep[last.r].floor <= rep[last.r].held

(* The log is the journal of the last winner of an election. Every other journal
   is a prefix of it, and each replica's state follows from it. *)
Exact ==
    /\ LastStepExact
    /\ rep[leader].held = Len(log)
    /\ \A r \in Replicas :
        LET f == rep[r]
        IN /\ f.held \in f.applied .. Len(log)
           /\ f.gen = 0 => f.floor = 0
           /\ ghost_terms = 0 /\ (KeepFloor => ghost_seqs = 0) => f.floor <= Len(log)
           /\ FollowsLog(f)

(* A replica can boot, receive and apply the next op, and purge. *)
CanCatchUp ==
    \A r \in Replicas :
        LET f == rep[r]
        IN IF ~f.up THEN ENABLED (Boot(r) /\ rep'[r].up)
           ELSE /\ rep[leader].up /\ f.held < Len(log) => ENABLED (Receive(r) /\ rep'[r].held > f.held)
                /\ f.applied < Fewest(commit, f.held) => ENABLED (Apply(r) /\ rep'[r].applied > f.applied)
                /\ f.gen < intent => ENABLED (PurgeLocally(r, intent) /\ rep'[r].gen = intent)

\* The words in which a counterexample reports these expressions.
\* TERM rep[r].floor       the boundary of replica {r}
\* TERM rep[s].floor       the boundary of replica {s}
\* TERM Len(rep[r].msgs)   the end offset of replica {r}
\* REFERENCE x.o           the offset of m{x.id} in generation {x.g}
\* TERM x.id               the message at offset {x.o} of generation {x.g}
\* TERM y.id               the other message that has this position
\* TERM rep[r].bm.era      the generation in which the bookmark on replica {r} was read
\* TERM rep[r].gen         the generation of replica {r}
\* TERM rep[leader].gen    the leader's generation
\* REFERENCE ghost_seen.g  the generation in an earlier reply
\* HARM OffsetUnique: x.id = y.id  offset {x.o} of generation {x.g} names both m{x.id} and m{y.id}

\* A view may omit what only describes the latest step.
\* LABEL last
=============================================================================
