----------------------------- MODULE Iggy4130Group -----------------------------
(* Three replicas under the rules of Iggy's pull request 4130, as read at commit
   f94a3e01. With PurgeIsOp, they follow the proposal in Iggy's issue 3793. A purge is
   one step here; Iggy4130 has its disk writes and bookmarks.

   Both policies are `replicated`, so a restart loses the journal and any messages
   that have not reached the segments, but keeps the record of the purge and the
   metadata. Either one replica restarts, or all restart together. A model without
   restarts holds under every policy, and Iggy3793 has a durable journal.

   The leader changes only when it restarts, every replica's metadata is current, and
   the messages of consensus are left out. A configuration may replace each operator
   marked RULE or BOUND. docs/findings/iggy-4130.md has the results, and
   lists Iggy's refusals. *)
EXTENDS Integers, Sequences, FiniteSets

CONSTANTS
    Quiet,   \* clients send nothing from the purge's request until every replica has purged
    MaxMessages, MaxPurges, MaxRestarts
ASSUME MaxPurges \in {0, 1}

Replicas == {1, 2, 3}

VARIABLES
    leader,
    ops,             \* the leader's journal: the number of each message, or PurgeOp
    offset,          \* the offset that the leader gave each message
    intent,          \* the generation that the metadata plane has committed
    resumed,         \* the intent that the leader read when it took over
    replica,         \* see Empty
    ghost_sent,      \* the number of messages so far
    ghost_purged,    \* how many of them the leader received before its purge
    ghost_reply,     \* whether the purge is answered, and the messages that were sent since
    ghost_restarts

group  == <<leader, intent, resumed>>
log    == <<ops, offset>>
ghosts == <<ghost_sent, ghost_purged, ghost_reply, ghost_restarts>>
vars   == <<group, log, replica, ghosts>>

PurgeOp == 0

Followers   == Replicas \ {leader}
Serving     == {r \in Replicas : replica[r].serves}
Commit      == replica[leader].applied
Majority(S) == 2 * Cardinality(S) > Cardinality(Replicas)
Purging     == \E r \in Replicas : replica[r].gen < intent

Greatest(S) == CHOOSE x \in S : \A y \in S : x >= y

PurgeUpTo(op)  == \E n \in 1 .. op : ops[n] = PurgeOp
PurgeJournaled == PurgeUpTo(Len(ops))

(* The offset after the messages that replica r has applied. *)
End(r) == Greatest({0} \cup {offset[m] + 1 : m \in replica[r].messages})

(* Replica r has messages that the leader has lost, or has yet to apply. *)
Ahead(r) == replica[r].gen = replica[leader].gen /\ End(r) > End(leader)

-------------------------------------------------------------------------------
(* RULE: each replica purges when it learns of the intent. The fix is TRUE: the leader
   journals the purge, and its op is every replica's floor. *)
PurgeIsOp == FALSE

(* RULE: a new leader proposes the purge only if it has not applied it, and at any time.
   The fix is TRUE: if its log lacks the purge that the metadata plane has committed,
   it journals that purge before any write, even if it has applied it. *)
RepeatsPurge == FALSE

(* RULE: a replica skips only the ops up to its floor. The fix is TRUE: one that has
   purged also skips every op before the log's first op for that purge. *)
SkipsToPurge == FALSE

(* RULE: a restarted replica drops its floor if the group has chosen an empty log.
   The defect that the author reported is FALSE. *)
DropsFloor == TRUE

(* RULE: if that log is not empty, a replica that booted with a purge needs a snapshot. *)
NeedsSnapshot(r) == replica[r].bootedPurged /\ ops # <<>>

(* RULE: a leader offers no snapshot before its first commit (state_transfer_offer). *)
MayOffer == Commit > 0

(* RULE: replica r refuses a snapshot whose generation is below that of its metadata
   (on_partition_transfer_progress). *)
TakesGeneration(r) == replica[leader].gen >= intent

(* RULE: it refuses a snapshot that ends below its own end, unless that snapshot is
   empty and r has yet to purge (install_state_transfer). *)
TakesEnd(r) == End(leader) >= End(r) \/ (End(leader) = 0 /\ replica[r].gen < intent)

(* RULE: an install lowers the floor to the snapshot's op. *)
Rebased(floor) == IF floor > Commit THEN Commit ELSE floor

(* RULE: when the client gets the purge's reply. FALSE leaves the reply out. *)
MayReply == FALSE

(* The fix of the stall, for NeedsSnapshot: before the first commit, a replica adopts a
   log whose ops all follow the purge, unless its end is above the leader's. *)
AllOpsFollowPurge(r) == replica[leader].gen >= replica[r].gen /\ replica[leader].floor = 0
UnlessUncommitted(r) == replica[r].bootedPurged /\ ops # <<>> /\ ~(Commit = 0 /\ AllOpsFollowPurge(r) /\ ~Ahead(r))

(* That fix without its last clause. *)
EvenIfAhead(r) == replica[r].bootedPurged /\ ops # <<>> /\ ~(Commit = 0 /\ AllOpsFollowPurge(r))

(* The proposal's rule for NeedsSnapshot: the replica finds no certain boundary. Its own
   marker names an op of a journal that it has lost, so that marker is certain only if
   the log is empty and the leader has purged too. Without a marker, it needs the purge's
   op in the log if the leader has purged. *)
LacksBoundary(r) ==
    IF replica[r].gen > 0 THEN ops # <<>> \/ replica[leader].gen = 0
                          ELSE replica[leader].gen > 0 /\ ~PurgeJournaled

(* The fixes of the proposal, for MayReply, TakesGeneration and TakesEnd. The last two
   compare with the generation that r has applied, not with its metadata. With
   RepeatsPurge and SkipsToPurge, NoReplica takes the place of LacksBoundary. *)
AfterCommit           == PurgeUpTo(Commit)
NotBelowApplied(r)    == replica[leader].gen >= replica[r].gen
LowerEndAfterPurge(r) == End(leader) >= End(r) \/ replica[leader].gen > replica[r].gen

(* For NeedsSnapshot, TakesGeneration, TakesEnd and Rebased. *)
EveryFollower(r) == r \in Followers
NoReplica(r)     == FALSE
SameFloor(floor) == floor

(* BOUND: with FALSE, restarts follow the purge. With TRUE, they may come at any time. *)
RestartsAnytime == FALSE

(* BOUND: whether the leader may restart alone, after which a follower leads. *)
Elects == FALSE

(* BOUND: a replica restarts alone only while every replica serves. *)
MayRestartAlone == Serving = Replicas

(* BOUND: whether the leader may drop committed ops from its memory before a follower has them. *)
Evicts == FALSE

(* BOUND: what the replicas have flushed when some of them restart. *)
MayHaveFlushed == TRUE

(* The messages of replica r that the log does not hold, and that the purge will not remove. *)
Inherited(r) == IF replica[r].gen < intent THEN {} ELSE replica[r].messages \ {ops[n] : n \in DOMAIN ops}

(* For MayHaveFlushed. If one follower can continue the leader's offsets, they do not both
   refuse every append and snapshot. The first condition alone is not enough. *)
Alike(r)             == Inherited(r) = Inherited(leader)
OneFollowerAlike     == \E r \in Followers : Alike(r)
OneFollowerContinues == \E r \in Followers : Alike(r) /\ (r \in Serving \/ ~Ahead(r))

-------------------------------------------------------------------------------
Empty == [serves       |-> TRUE,    \* it has adopted the group's log since its last restart
          waits        |-> FALSE,   \* it has asked for a snapshot
          bootedPurged |-> FALSE,   \* it had purged when it restarted, and does not serve yet
          announced    |-> 0,       \* the last op of the log that it adopted, until it holds that op
          held         |-> 0,       \* the length of its journal
          applied      |-> 0,
          gen          |-> 0,
          floor        |-> 0,
          messages     |-> {}]

Init ==
    /\ leader = 1 /\ ops = <<>> /\ offset = <<>> /\ intent = 0 /\ resumed = 0
    /\ replica = [r \in Replicas |-> Empty]
    /\ ghost_sent = 0 /\ ghost_purged = 0 /\ ghost_restarts = 0
    /\ ghost_reply = [sent |-> FALSE, later |-> {}]

Journal(o) ==
    /\ leader \in Serving
    /\ ops' = Append(ops, o)
    /\ replica' = [replica EXCEPT ![leader].held = Len(ops')]

PrecedesPurge(f, n) == SkipsToPurge /\ f.gen > 0 /\ ~PurgeUpTo(n)

(* Whether a replica in state f journals op n without applying it. *)
Skips(f, n) == n <= f.floor \/ PrecedesPurge(f, n)

(* The offset that replica r expects next, which follows its journaled messages too. *)
NextOffset(r) ==
    LET f == replica[r]
        staged == {n \in f.applied + 1 .. f.held : ops[n] # PurgeOp /\ ~Skips(f, n)}
    IN Greatest({End(r)} \cup {offset[ops[n]] + 1 : n \in staged})

LeaderHasPurge == replica[leader].gen > 0 \/ PurgeJournaled
OwesPurge      == RepeatsPurge /\ resumed > 0 /\ ~PurgeJournaled

(* The proposal's leader holds back writes until it has applied the purge's op. *)
HoldsWrites == OwesPurge \/ (PurgeJournaled /\ ~PurgeUpTo(Commit))

SendMessage(m) ==
    /\ m = ghost_sent + 1 /\ ~(Quiet /\ Purging) /\ ~HoldsWrites /\ Journal(m)
    /\ offset' = Append(offset, NextOffset(leader))
    /\ ghost_sent' = m
    /\ ghost_purged' = IF LeaderHasPurge THEN ghost_purged ELSE m
    /\ ghost_reply' = [ghost_reply EXCEPT !.later = IF ghost_reply.sent THEN @ \cup {m} ELSE @]
    /\ UNCHANGED <<group, ghost_restarts>>

(* Follower r takes op n as the leader sends it, or sends it again before its commit. It
   refuses an append that does not continue its own offsets (on_replicate). *)
Replicates(r, n) ==
    /\ n > replica[r].announced \/ (n > Commit /\ n > replica[r].floor)
    /\ ops[n] # PurgeOp => offset[ops[n]] = NextOffset(r)

(* A replica serves no op up to its floor, but the proposal's repair carries the purge. *)
Withheld(n) == ~PurgeIsOp /\ n <= replica[leader].floor

(* Follower r fetches op n, which is committed or announced. Repair compares no offsets. *)
Repairs(r, n) == (n <= Commit \/ n <= replica[r].announced) /\ ~Withheld(n)

(* State f once the replica has adopted a log that ends at op n. *)
Announced(f, n) == [f EXCEPT !.announced = IF n > f.held THEN n ELSE 0]

Receive(r) ==
    LET n == replica[r].held + 1 IN
    /\ r \in Serving /\ ~replica[r].waits /\ n <= Len(ops)
    /\ Replicates(r, n) \/ Repairs(r, n)
    /\ replica' = [replica EXCEPT ![r] = Announced([@ EXCEPT !.held = n], @.announced)]
    /\ UNCHANGED <<group, log, ghosts>>

(* Repair cannot supply the next op, so follower r asks for a snapshot. It can do without an
   evicted op that precedes its purge, or if its own messages reach the ops that remain. *)
MissesOp(r) ==
    LET n == replica[r].held + 1 IN
    /\ r \in Serving /\ ~replica[r].waits /\ replica[r].applied = n - 1 /\ n <= Commit
    /\ Withheld(n) \/ (Evicts /\ ~PrecedesPurge(replica[r], n) /\ ~Ahead(r))
    /\ replica' = [replica EXCEPT ![r].waits = TRUE]
    /\ UNCHANGED <<group, log, ghosts>>

PurgedAt(f, floor) == [f EXCEPT !.gen = intent, !.floor = floor, !.messages = {}]

(* State f after its next op. A replica that has purged skips a second op for that purge.
   One that has flushed more than the leader may have another message at the same offset.
   It keeps both here. Iggy keeps only its own, which QuorumStores takes into account. *)
Applied(f) ==
    LET n == f.applied + 1
        g == [f EXCEPT !.applied = n]
    IN IF Skips(f, n) THEN g
       ELSE IF ops[n] # PurgeOp THEN [g EXCEPT !.messages = @ \cup {ops[n]}]
       ELSE IF f.gen < intent THEN PurgedAt(g, n)
       ELSE g

Acknowledge ==
    /\ Majority({r \in Serving : replica[r].held > Commit})
    /\ replica' = [replica EXCEPT ![leader] = Applied(@)]
    /\ UNCHANGED <<group, log, ghosts>>

Apply(r) ==
    /\ replica[r].applied < replica[r].held /\ replica[r].applied < Commit
    /\ replica' = [replica EXCEPT ![r] = Applied(@)]
    /\ UNCHANGED <<group, log, ghosts>>

RequestPurge ==
    /\ intent < MaxPurges /\ (RestartsAnytime \/ Serving = Replicas)
    /\ Quiet => \A r \in Replicas : replica[r].applied = Len(ops)
    /\ intent' = intent + 1
    /\ UNCHANGED <<leader, resumed, log, replica, ghosts>>

AnswerPurge ==
    /\ intent > 0 /\ ~ghost_reply.sent /\ MayReply
    /\ ghost_reply' = [ghost_reply EXCEPT !.sent = TRUE]
    /\ UNCHANGED <<group, log, replica, ghost_sent, ghost_purged, ghost_restarts>>

PurgeLocally(r) ==
    /\ ~PurgeIsOp /\ replica[r].gen < intent
    /\ replica' = [replica EXCEPT ![r] = PurgedAt(@, Greatest({@.held, @.announced}))]
    /\ UNCHANGED <<group, log, ghosts>>

ProposePurge ==
    /\ PurgeIsOp /\ intent > 0 /\ (~LeaderHasPurge \/ OwesPurge) /\ Journal(PurgeOp)
    /\ UNCHANGED <<group, offset, ghosts>>

-------------------------------------------------------------------------------
(* State f after a restart. It keeps its messages if it had flushed them to segments. *)
Restarted(f, flushed) ==
    [Empty EXCEPT !.serves = FALSE, !.bootedPurged = f.gen > 0, !.gen = f.gen, !.floor = f.floor,
                  !.messages = IF flushed THEN f.messages ELSE {}]

CountRestart ==
    /\ ghost_restarts < MaxRestarts /\ (RestartsAnytime \/ (intent = MaxPurges /\ ~Purging))
    /\ ghost_restarts' = ghost_restarts + 1
    /\ UNCHANGED <<intent, offset, ghost_sent, ghost_purged, ghost_reply>>
    /\ MayHaveFlushed'

RestartFollower(r) ==
    /\ r \in Followers /\ MayRestartAlone /\ UNCHANGED <<leader, resumed, ops>>
    /\ \E flushed \in BOOLEAN : replica' = [replica EXCEPT ![r] = Restarted(@, flushed)]
    /\ CountRestart

(* State f in a new view whose log ends at op n. The replica decides anew whether it needs a snapshot. *)
InNewView(f, n) == Announced([f EXCEPT !.waits = FALSE], IF f.serves THEN n ELSE 0)

(* The leader restarts, and follower r takes over with the longest journal. So a replica
   that has yet to recover leads only with an empty log (advance_pending_partition_view). *)
RestartLeader(r) ==
    /\ Elects /\ r \in Followers /\ MayRestartAlone
    /\ \A s \in Followers : replica[s].held <= replica[r].held
    /\ leader' = r /\ ops' = SubSeq(ops, 1, replica[r].held) /\ resumed' = intent
    /\ \E flushed \in BOOLEAN : replica' = [s \in Replicas |->
        IF s = leader THEN Restarted(replica[s], flushed) ELSE InNewView(replica[s], Len(ops'))]
    /\ CountRestart

(* The followers are alike, so only one of them need become the leader. *)
Successor == (leader % 3) + 1

RestartAll(r) ==
    /\ r \in IF RestartsAnytime \/ Elects THEN {leader, Successor} ELSE {leader}
    /\ leader' = r /\ ops' = <<>> /\ UNCHANGED resumed
    /\ \E flushed \in [Replicas -> BOOLEAN] : replica' = [s \in Replicas |-> Restarted(replica[s], flushed[s])]
    /\ CountRestart

(* A restarted replica learns which log the group has chosen. The leader is first. *)
Learns(r) == r \notin Serving /\ ~replica[r].waits /\ (r \in Followers => leader \in Serving)

AdoptHistory(r) ==
    /\ Learns(r) /\ ~NeedsSnapshot(r)
    /\ replica' = [replica EXCEPT ![r].serves = TRUE, ![r].bootedPurged = FALSE, ![r].announced = Len(ops),
                                  ![r].floor = IF DropsFloor THEN 0 ELSE @]
    /\ resumed' = IF r = leader THEN intent ELSE resumed
    /\ UNCHANGED <<leader, intent, log, ghosts>>

AskForSnapshot(r) ==
    /\ Learns(r) /\ NeedsSnapshot(r)
    /\ replica' = [replica EXCEPT ![r].waits = TRUE]
    /\ UNCHANGED <<group, log, ghosts>>

InstallSnapshot(r) ==
    /\ replica[r].waits /\ MayOffer /\ TakesGeneration(r) /\ TakesEnd(r)
    /\ replica' = [replica EXCEPT ![r] = [replica[leader] EXCEPT !.held = Commit, !.floor = Rebased(replica[r].floor)]]
    /\ UNCHANGED <<group, log, ghosts>>

Progress ==
    \/ Acknowledge \/ ProposePurge
    \/ \E r \in Replicas : PurgeLocally(r) \/ AdoptHistory(r) \/ Receive(r) \/ Apply(r)
    \/ \E r \in Replicas : MissesOp(r) \/ AskForSnapshot(r) \/ InstallSnapshot(r)

Next ==
    \/ \E m \in 1 .. MaxMessages : SendMessage(m)
    \/ RequestPurge \/ AnswerPurge \/ Progress
    \/ \E r \in Replicas : RestartAll(r) \/ RestartFollower(r) \/ RestartLeader(r)

Spec == Init /\ [][Next]_vars /\ WF_vars(Progress)

-------------------------------------------------------------------------------
(* The committed messages that replica r has passed, and those that follow the leader's purge. *)
Passed(r) == {ops[n] : n \in 1 .. replica[r].applied}
Fresh(r)  == {m \in Passed(r) : m > ghost_purged}

(* No replica erases or hides a message that the leader accepted after its purge. *)
NoFreshLoss == \A r \in Serving : \A m \in Fresh(r) : m \in replica[r].messages

(* A replica that has purged shows no message that the leader accepted before its purge. *)
NoResurrectedMessage == \A r \in Serving : replica[r].gen > 0 => \A m \in replica[r].messages : m > ghost_purged

(* The purge removes no message that was sent after its reply. A restart of all replicas
   may still lose that message, as it may lose any other. *)
AppendAfterReplySurvives == \A r \in Serving : \A m \in Passed(r) \cap ghost_reply.later : m \in replica[r].messages

(* Replicas that have applied the same ops and purges show the same messages. *)
SameMessages == \A r, s \in Serving :
    replica[r].applied = Commit /\ replica[s].applied = Commit /\ replica[r].gen = replica[s].gen =>
        \A m \in replica[r].messages : m \in replica[s].messages

(* Replica r has another message at the offset of op n, or beyond it, so Iggy skips that op when it flushes. *)
Clashes(r, n) ==
    /\ ops[n] # PurgeOp /\ ~Skips(replica[r], n) /\ ops[n] \notin replica[r].messages
    /\ \E m \in replica[r].messages : offset[m] >= offset[ops[n]]

WillStore(n) == {r \in Serving : replica[r].held >= n /\ ~Clashes(r, n)}

(* A message commits only if a majority will store it. *)
QuorumStores == [][Acknowledge => Majority(WillStore(Commit + 1))]_vars

CaughtUp(r) == r \in Serving /\ ~replica[r].waits /\ replica[r].applied = Commit

Recovered == Commit = Len(ops) /\ \A r \in Replicas : ~Ahead(r) => CaughtUp(r)
AllPurged == \A r \in Replicas : replica[r].gen = intent
HasQuorum == Cardinality(Serving) >= 2

(* Once the restarts have ended, every op commits, and every replica catches up unless it is
   ahead. Such a replica refuses appends and snapshots, with or without a purge. *)
GroupRecovers == <>[]Recovered

(* Once the restarts have ended, every replica has purged. *)
EveryReplicaPurges == <>[]AllPurged

(* Once the restarts have ended, a majority serves, so that an op can commit. *)
QuorumReturns == <>[]HasQuorum

-------------------------------------------------------------------------------
(* THE WITNESSES. A fixed model violates each, so it reaches the situation that failed. *)

(* A write has followed a restart of all replicas, and neither follower has adopted the new log. *)
NeverWritesBeforeFollowers == ~(ghost_restarts = 1 /\ ops # <<>> /\ \A r \in Followers : replica[r].bootedPurged)

(* The only follower that has adopted that log refuses the write, because it has another end. *)
NeverMeetsOtherEnd == \A r \in Followers : \A n \in DOMAIN ops \cap {1} :
    ~(Serving = {leader, r} /\ replica[r].held = 0 /\ offset[ops[n]] # NextOffset(r) /\ Commit + replica[r].announced = 0)

(* A leader has restarted with a message that it committed after the purge. Its successor
   knows of no commit, and no follower has adopted its log. *)
NeverElectsBeforeCommit == \A r \in Followers : \A n \in {i \in DOMAIN ops : ops[i] > ghost_purged} :
    ~(ops[n] \in replica[r].messages /\ Commit = 0 /\ Serving = {leader})

(* A follower that has missed the purge needs a snapshot, which ends below its own end. *)
NeverNeedsLowerEnd == \A r \in Followers :
    ~(replica[r].waits /\ replica[r].gen < replica[leader].gen /\ End(leader) \in 1 .. End(r) - 1)

(* Both followers need a snapshot from a leader that has yet to commit the purge. *)
NeverNeedsOldSnapshot == ~(replica[leader].gen < intent /\ \A r \in Followers : replica[r].waits)

(* A follower has yet to purge, and holds an acknowledged message from after the purge. *)
NeverPurgesLate == \A r \in Followers : \A m \in Fresh(leader) : ~(replica[r].gen < intent /\ replica[r].held = Len(ops))

(* All replicas have restarted when only the leader had purged. *)
NeverRestartsHalfPurged == ~(resumed > 0 /\ ops = <<>> /\ {r \in Replicas : replica[r].gen > 0} = {leader})

(* The purge has its reply, all replicas have restarted, and the only one that has not purged leads. *)
NeverLeadsUnpurged == ~(ghost_reply.sent /\ ops = <<>> /\ {r \in Replicas : replica[r].gen = 0} = {leader})

\* The words in which a counterexample reports the steps, the state and the harm.
\* STEP SendMessage      the leader journals m{m}
\* STEP Receive          replica {r} journals the next op
\* STEP MissesOp         the leader no longer serves the next op of replica {r}, which asks for a snapshot
\* STEP Acknowledge      the leader commits, applies and acknowledges the next op
\* STEP Apply            replica {r} applies the next op, unless its floor covers it
\* STEP RequestPurge     the metadata plane commits a purge
\* STEP AnswerPurge      the client gets the reply to its purge
\* STEP PurgeLocally     replica {r} purges, with its own last op as the floor
\* STEP ProposePurge     the leader journals the purge
\* STEP RestartFollower  replica {r} restarts without its journal
\* STEP RestartLeader    the leader restarts without its journal; replica {r} leads
\* STEP RestartAll       all replicas restart without their journals, so op numbers restart; replica {r} leads
\* STEP AdoptHistory     replica {r} adopts the group's log, and serves
\* STEP AskForSnapshot   replica {r} cannot place the purge in the leader's log, so it acknowledges nothing and asks for a snapshot; Iggy offers none before the leader's first commit
\* STEP InstallSnapshot  replica {r} installs the leader's snapshot, and serves
\* STATE m \in replica[r].messages  messages of replica {r}: m{m}
\* STATE replica[r].gen             generation of replica {r}
\* STATE replica[r].floor           floor of replica {r}
\* STATE replica[r].applied         applied op of replica {r}
\* STATE replica[r].held            -
\* STATE replica[r].announced       -
\* STATE replica[r].serves          -
\* STATE replica[r].waits           -
\* STATE replica[r].bootedPurged    -
\* STATE leader                     leader
\* STATE offset[m]                  offset of m{m}
\* STATE ops                        -
\* STATE intent                     -
\* STATE resumed                    -
\* STATE ghost_sent                 -
\* STATE ghost_purged               -
\* STATE ghost_reply                -
\* STATE ghost_restarts             -
\* TERM Recovered  every op is committed and every replica has caught up
\* TERM HasQuorum  a majority serves
\* TERM AllPurged  every replica has purged
\* HARM NoFreshLoss: m \in replica[r].messages  replica {r} lacks m{m}, which the leader accepted and acknowledged after its purge
\* HARM NoResurrectedMessage: m > ghost_purged  replica {r} has purged, but shows m{m} from before the leader's purge
\* HARM AppendAfterReplySurvives: m \in replica[r].messages  m{m} was sent after the purge's reply and acknowledged, but replica {r} has purged it
\* HARM SameMessages: m \in replica[s].messages  replicas {r} and {s} are both up to date, but only replica {r} shows m{m}
\* HARM Recovered: Commit = Len(ops)  op {Len(ops)} is not committed, because neither follower will acknowledge it
\* HARM QuorumStores: 2 * Cardinality(S) > Cardinality(Replicas)  an op commits, but a follower of its quorum has another message at that offset, and will not store it
\* HARM HasQuorum: Cardinality(Serving) >= 2  no follower serves, so the leader can commit no op
\* HARM AllPurged: replica[r].gen = intent  a follower has not purged, and nothing makes it do so
\* HARM NeverWritesBeforeFollowers: ~(ghost_restarts = 1)  all replicas have restarted
\* HARM NeverWritesBeforeFollowers: ~(ops # <<>>)  the leader has journaled a message
\* HARM NeverWritesBeforeFollowers: ~(\A r \in Followers : replica[r].bootedPurged)  neither follower has adopted its log
\* HARM NeverMeetsOtherEnd: ~(Serving = {leader, r})  replica {r} is the only follower that serves
\* HARM NeverMeetsOtherEnd: ~(replica[r].held = 0)  its journal is empty
\* HARM NeverMeetsOtherEnd: ~(offset[ops[n]] # NextOffset(r))  it refuses the first append, whose offset does not continue its own
\* HARM NeverMeetsOtherEnd: ~(Commit + replica[r].announced = 0)  repair does not carry that append
\* HARM NeverElectsBeforeCommit: ~(ops[n] \in replica[r].messages)  replica {r} has restarted after it applied op {n}
\* HARM NeverElectsBeforeCommit: ~(Commit = 0)  the new leader knows of no commit
\* HARM NeverElectsBeforeCommit: ~(Serving = {leader})  neither follower has adopted its log
\* HARM NeverNeedsLowerEnd: ~(replica[r].waits)  replica {r} needs a snapshot
\* HARM NeverNeedsLowerEnd: ~(replica[r].gen < replica[leader].gen)  it has missed the purge
\* HARM NeverNeedsLowerEnd: ~(End(leader) \in 1 .. End(r) - 1)  the snapshot is not empty, and ends below its own end
\* HARM NeverNeedsOldSnapshot: ~(replica[leader].gen < intent)  the leader has yet to purge
\* HARM NeverNeedsOldSnapshot: ~(\A r \in Followers : replica[r].waits)  both followers need its snapshot
\* HARM NeverPurgesLate: ~(replica[r].gen < intent)  replica {r} has yet to purge
\* HARM NeverPurgesLate: ~(replica[r].held = Len(ops))  its journal holds m{m}, which follows the purge
\* HARM NeverRestartsHalfPurged: ~(resumed > 0)  all replicas have restarted
\* HARM NeverRestartsHalfPurged: ~(ops = <<>>)  the log is empty
\* HARM NeverRestartsHalfPurged: ~({r \in Replicas : replica[r].gen > 0} = {leader})  only the leader has purged
\* HARM NeverLeadsUnpurged: ~(ghost_reply.sent)  the purge has its reply
\* HARM NeverLeadsUnpurged: ~(ops = <<>>)  the log is empty
\* HARM NeverLeadsUnpurged: ~({r \in Replicas : replica[r].gen = 0} = {leader})  only the leader has not purged
================================================================================
