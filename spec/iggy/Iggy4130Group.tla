----------------------------- MODULE Iggy4130Group -----------------------------
(* Three replicas under the rules of Iggy's pull request 4130, as read at commit
   0e678dc. With PurgeIsOp, they follow the proposal in Iggy's issue 3793. A purge is
   one step here; Iggy4130 has its disk writes and bookmarks.

   Both policies are `replicated`, so a restart loses the journal and any messages
   that have not reached the segments, but keeps the record of the purge and the
   metadata. Either one follower restarts, or all replicas restart together. A model
   without restarts holds under every policy, and Iggy3793 has a durable journal.

   The leader changes only when all replicas restart, and the messages of consensus
   are left out. A configuration may replace each operator marked RULE or BOUND.
   docs/findings.md has the results. *)
EXTENDS Integers, Sequences, FiniteSets

CONSTANTS
    Quiet,   \* clients send nothing from the purge's request until every replica has purged
    MaxMessages, MaxPurges, MaxRestarts
ASSUME MaxPurges \in {0, 1}

Replicas == {1, 2, 3}

VARIABLES
    leader,
    ops,             \* the leader's journal: the number of each message, or PurgeOp
    intent,          \* the generation that the metadata plane has committed
    resumed,         \* the intent that the leader read after its last restart
    replica,         \* see Init; `held` is the length of the replica's journal
    ghost_sent,      \* the number of messages so far
    ghost_purged,    \* how many of them the leader received before its purge
    ghost_reply,     \* whether the purge is answered, and the messages that were sent since
    ghost_restarts

group  == <<leader, intent, resumed>>
ghosts == <<ghost_sent, ghost_purged, ghost_reply, ghost_restarts>>
vars   == <<group, ops, replica, ghosts>>

PurgeOp == 0

Followers   == Replicas \ {leader}
Serving     == {r \in Replicas : replica[r].serves}
Commit      == replica[leader].applied
Majority(S) == 2 * Cardinality(S) > Cardinality(Replicas)
Purging     == \E r \in Replicas : replica[r].gen < intent

PurgeUpTo(op)  == \E n \in 1 .. op : ops[n] = PurgeOp
PurgeJournaled == PurgeUpTo(Len(ops))

-------------------------------------------------------------------------------
(* RULE: each replica purges when it learns of the intent. The fix is TRUE: the leader
   journals the purge, and its op is every replica's floor. *)
PurgeIsOp == FALSE

(* RULE: a leader that has lost its journal proposes the purge only if it has not
   applied it, and at any time. The fix is TRUE: it journals the purge that the metadata
   plane has committed before any write, even if it has applied it. *)
RepeatsPurge == FALSE

(* RULE: a restarted replica drops its floor if the group has chosen an empty log.
   The defect that the author reported is FALSE. *)
DropsFloor == TRUE

(* RULE: if that log is not empty, a replica that has purged needs a snapshot. *)
NeedsSnapshot(r) == replica[r].gen > 0 /\ ops # <<>>

(* RULE: a leader offers no snapshot before its first commit. *)
MayOffer == Commit > 0

(* RULE: an install lowers the floor to the snapshot's op. *)
Rebased(floor) == IF floor > Commit THEN Commit ELSE floor

(* RULE: the leader journals ops as soon as it serves. *)
MayAccept == TRUE

(* RULE: when the client gets the purge's reply. FALSE leaves the reply out. *)
MayReply == FALSE

(* The fixes, for MayAccept, MayReply and NeedsSnapshot. *)
MajorityServes   == Majority(Serving)
AfterCommit      == PurgeUpTo(Commit)
EveryFollower(r) == r \in Followers

(* The proposal's rule for NeedsSnapshot: the replica finds no certain boundary. Its own
   marker names an op of a journal that it has lost, so that marker is certain only if
   the log is empty and the leader has purged too. Without a marker, it needs the purge's
   op in the log if the leader has purged. *)
LacksBoundary(r) ==
    IF replica[r].gen > 0 THEN ops # <<>> \/ replica[leader].gen = 0
                          ELSE replica[leader].gen > 0 /\ ~PurgeJournaled

(* The mutants, for NeedsSnapshot and Rebased. *)
NoReplica(r)     == FALSE
SameFloor(floor) == floor

(* BOUND: with FALSE, restarts follow the purge, and the leader stays. With TRUE, they
   may come at any time, and a follower may lead after a restart of all. *)
RestartsAnytime == FALSE

(* BOUND: a follower restarts alone only while every replica serves. *)
MayRestartAlone == Serving = Replicas

-------------------------------------------------------------------------------
Init ==
    /\ leader = 1 /\ ops = <<>> /\ intent = 0 /\ resumed = 0
    /\ replica = [r \in Replicas |-> [serves |-> TRUE, waits |-> FALSE, held |-> 0, applied |-> 0,
                                      gen |-> 0, floor |-> 0, messages |-> {}]]
    /\ ghost_sent = 0 /\ ghost_purged = 0 /\ ghost_restarts = 0
    /\ ghost_reply = [sent |-> FALSE, later |-> {}]

Journal(o) ==
    /\ leader \in Serving /\ MayAccept
    /\ ops' = Append(ops, o)
    /\ replica' = [replica EXCEPT ![leader].held = Len(ops')]

LeaderHasPurge == replica[leader].gen > 0 \/ PurgeJournaled
OwesPurge      == RepeatsPurge /\ resumed > 0 /\ ~PurgeJournaled

SendMessage(m) ==
    /\ m = ghost_sent + 1 /\ ~(Quiet /\ Purging) /\ ~OwesPurge /\ Journal(m)
    /\ ghost_sent' = m
    /\ ghost_purged' = IF LeaderHasPurge THEN ghost_purged ELSE m
    /\ ghost_reply' = [ghost_reply EXCEPT !.later = IF ghost_reply.sent THEN @ \cup {m} ELSE @]
    /\ UNCHANGED <<group, ghost_restarts>>

Receive(r) ==
    /\ r \in Serving /\ replica[r].held < Len(ops)
    /\ replica' = [replica EXCEPT ![r].held = @ + 1]
    /\ UNCHANGED <<group, ops, ghosts>>

PurgedAt(f, floor) == [f EXCEPT !.gen = intent, !.floor = floor, !.messages = {}]

(* State f after its next op. A replica that has purged skips a second op for that purge. *)
Applied(f) ==
    LET n == f.applied + 1
        g == [f EXCEPT !.applied = n]
    IN IF n <= f.floor THEN g
       ELSE IF ops[n] # PurgeOp THEN [g EXCEPT !.messages = @ \cup {ops[n]}]
       ELSE IF f.gen < intent THEN PurgedAt(g, n)
       ELSE g

Acknowledge ==
    /\ Majority({r \in Serving : replica[r].held > Commit})
    /\ replica' = [replica EXCEPT ![leader] = Applied(@)]
    /\ UNCHANGED <<group, ops, ghosts>>

Apply(r) ==
    /\ replica[r].applied < replica[r].held /\ replica[r].applied < Commit
    /\ replica' = [replica EXCEPT ![r] = Applied(@)]
    /\ UNCHANGED <<group, ops, ghosts>>

RequestPurge ==
    /\ intent < MaxPurges /\ (RestartsAnytime \/ Serving = Replicas)
    /\ Quiet => \A r \in Replicas : replica[r].applied = Len(ops)
    /\ intent' = intent + 1
    /\ UNCHANGED <<leader, resumed, ops, replica, ghosts>>

AnswerPurge ==
    /\ intent > 0 /\ ~ghost_reply.sent /\ MayReply
    /\ ghost_reply' = [ghost_reply EXCEPT !.sent = TRUE]
    /\ UNCHANGED <<group, ops, replica, ghost_sent, ghost_purged, ghost_restarts>>

PurgeLocally(r) ==
    /\ ~PurgeIsOp /\ replica[r].gen < intent
    /\ replica' = [replica EXCEPT ![r] = PurgedAt(@, @.held)]
    /\ UNCHANGED <<group, ops, ghosts>>

ProposePurge ==
    /\ PurgeIsOp /\ intent > 0 /\ (~LeaderHasPurge \/ OwesPurge) /\ Journal(PurgeOp)
    /\ UNCHANGED <<group, ghosts>>

-------------------------------------------------------------------------------
(* The replicas in S restart. Those in `flushed` had written their messages to segments. *)
Restart(S, flushed) ==
    /\ ghost_restarts < MaxRestarts /\ (RestartsAnytime \/ (intent = MaxPurges /\ ~Purging))
    /\ replica' = [r \in Replicas |->
        IF r \notin S THEN replica[r]
        ELSE [replica[r] EXCEPT !.serves = FALSE, !.waits = FALSE, !.held = 0, !.applied = 0,
                                !.messages = IF r \in flushed THEN @ ELSE {}]]
    /\ ghost_restarts' = ghost_restarts + 1
    /\ UNCHANGED <<intent, resumed, ghost_sent, ghost_purged, ghost_reply>>

RestartFollower(r) ==
    /\ r \in Followers /\ MayRestartAlone /\ UNCHANGED <<leader, ops>>
    /\ \E flushed \in SUBSET {r} : Restart({r}, flushed)

(* The followers are alike, so only one of them need become the leader. *)
Successor == (leader % 3) + 1

RestartAll(r) ==
    /\ r \in IF RestartsAnytime THEN {leader, Successor} ELSE {leader}
    /\ leader' = r /\ ops' = <<>>
    /\ \E flushed \in SUBSET Replicas : Restart(Replicas, flushed)

(* A restarted replica learns which log the group has chosen. The leader is first. *)
AdoptHistory(r) ==
    /\ r \notin Serving /\ (r \in Followers => leader \in Serving) /\ ~NeedsSnapshot(r)
    /\ replica' = [replica EXCEPT ![r].serves = TRUE, ![r].waits = FALSE, ![r].floor = IF DropsFloor THEN 0 ELSE @]
    /\ resumed' = IF r = leader THEN intent ELSE resumed
    /\ UNCHANGED <<leader, intent, ops, ghosts>>

AsksForSnapshot(r) == r \notin Serving /\ leader \in Serving /\ NeedsSnapshot(r)

SnapshotRefused(r) ==
    /\ AsksForSnapshot(r) /\ ~MayOffer /\ ~replica[r].waits
    /\ replica' = [replica EXCEPT ![r].waits = TRUE]
    /\ UNCHANGED <<group, ops, ghosts>>

InstallSnapshot(r) ==
    /\ AsksForSnapshot(r) /\ MayOffer
    /\ replica' = [replica EXCEPT ![r] = [replica[leader] EXCEPT !.held = Commit, !.floor = Rebased(replica[r].floor)]]
    /\ UNCHANGED <<group, ops, ghosts>>

Progress ==
    \/ Acknowledge \/ ProposePurge
    \/ \E r \in Replicas : PurgeLocally(r) \/ AdoptHistory(r)
    \/ \E r \in Replicas : Receive(r) \/ Apply(r) \/ SnapshotRefused(r) \/ InstallSnapshot(r)

Next ==
    \/ \E m \in 1 .. MaxMessages : SendMessage(m)
    \/ RequestPurge \/ AnswerPurge \/ Progress
    \/ \E r \in Replicas : RestartAll(r) \/ RestartFollower(r)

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

Recovered == (\A r \in Replicas : ~replica[r].waits) /\ Commit = Len(ops) /\ Serving = Replicas
AllPurged == \A r \in Replicas : replica[r].gen = intent
HasQuorum == Cardinality(Serving) >= 2

(* Once the restarts have ended, every op commits and every replica serves. *)
GroupRecovers == <>[]Recovered

(* Once the restarts have ended, every replica has purged. *)
EveryReplicaPurges == <>[]AllPurged

(* Once the restarts have ended, a majority serves, so that an op can commit. *)
QuorumReturns == <>[]HasQuorum

-------------------------------------------------------------------------------
(* THE WITNESSES. A fixed model violates each, so it reaches the situation that failed. *)

(* A write has followed a restart of all replicas, and a follower waits for a snapshot. *)
NeverWaitsAfterWrite == \A r \in Followers : ~(resumed > 0 /\ ghost_sent > 0 /\ replica[r].waits)

(* A follower has yet to purge, and holds an acknowledged message from after the purge. *)
NeverPurgesLate == \A r \in Followers : \A m \in Fresh(leader) : ~(replica[r].gen < intent /\ replica[r].held = Len(ops))

(* All replicas have restarted when only the leader had purged. *)
NeverRestartsHalfPurged == ~(resumed > 0 /\ ops = <<>> /\ {r \in Replicas : replica[r].gen > 0} = {leader})

(* A leader that has not purged accepts a message that was sent after the purge's reply. *)
NeverLeadsUnpurged == \A n \in DOMAIN ops : ~(replica[leader].gen = 0 /\ ops[n] \in ghost_reply.later)

\* The words in which a counterexample reports the steps, the state and the harm.
\* STEP SendMessage      the leader journals m{m}
\* STEP Receive          replica {r} journals the next op
\* STEP Acknowledge      the leader commits, applies and acknowledges the next op
\* STEP Apply            replica {r} applies the next op, unless its floor covers it
\* STEP RequestPurge     the metadata plane commits a purge
\* STEP AnswerPurge      the client gets the reply to its purge
\* STEP PurgeLocally     replica {r} purges, with its own last op as the floor
\* STEP ProposePurge     the leader journals the purge
\* STEP RestartFollower  replica {r} restarts without its journal
\* STEP RestartAll       all replicas restart without their journals, so op numbers restart; replica {r} leads
\* STEP AdoptHistory     replica {r} adopts the group's log, and serves
\* STEP SnapshotRefused  replica {r} cannot place the purge in the leader's log, so it acknowledges nothing and asks for a snapshot; the leader refuses, because it has committed no op
\* STEP InstallSnapshot  replica {r} installs the leader's snapshot, and serves
\* STATE m \in replica[r].messages  messages of replica {r}: m{m}
\* STATE replica[r].gen             generation of replica {r}
\* STATE replica[r].floor           floor of replica {r}
\* STATE replica[r].applied         applied op of replica {r}
\* STATE replica[r].held            -
\* STATE replica[r].serves          -
\* STATE replica[r].waits           -
\* STATE leader                     leader
\* STATE ops                        -
\* STATE intent                     -
\* STATE resumed                    -
\* STATE ghost_sent                 -
\* STATE ghost_purged               -
\* STATE ghost_reply                -
\* STATE ghost_restarts             -
\* TERM Recovered  every op is committed and every replica serves
\* TERM HasQuorum  a majority serves
\* TERM AllPurged  every replica has purged
\* HARM NoFreshLoss: m \in replica[r].messages  replica {r} lacks m{m}, which the leader accepted and acknowledged after its purge
\* HARM NoResurrectedMessage: m > ghost_purged  replica {r} has purged, but shows m{m} from before the leader's purge
\* HARM AppendAfterReplySurvives: m \in replica[r].messages  m{m} was sent after the purge's reply and acknowledged, but replica {r} has purged it
\* HARM SameMessages: m \in replica[s].messages  replicas {r} and {s} are both up to date, but only replica {r} shows m{m}
\* HARM Recovered: ~(replica[r].waits)  replica {r} acknowledges no op until it has a snapshot, and the leader offers none until a follower has acknowledged an op
\* HARM Recovered: Commit = Len(ops)  op {Len(ops)} is not committed
\* HARM HasQuorum: Cardinality(Serving) >= 2  no follower serves, so the leader can commit no op
\* HARM AllPurged: replica[r].gen = intent  a follower has not purged, and nothing makes it do so
\* HARM NeverWaitsAfterWrite: ~(resumed > 0)  all replicas have restarted
\* HARM NeverWaitsAfterWrite: ~(ghost_sent > 0)  the leader has journaled a message
\* HARM NeverWaitsAfterWrite: ~(replica[r].waits)  replica {r} waits for a snapshot
\* HARM NeverPurgesLate: ~(replica[r].gen < intent)  replica {r} has yet to purge
\* HARM NeverPurgesLate: ~(replica[r].held = Len(ops))  its journal holds m{m}, which follows the purge
\* HARM NeverRestartsHalfPurged: ~(resumed > 0)  all replicas have restarted
\* HARM NeverRestartsHalfPurged: ~(ops = <<>>)  the log is empty
\* HARM NeverRestartsHalfPurged: ~({r \in Replicas : replica[r].gen > 0} = {leader})  only the leader has purged
\* HARM NeverLeadsUnpurged: ~(replica[leader].gen = 0)  the leader has not purged
\* HARM NeverLeadsUnpurged: ~(ops[n] \in ghost_reply.later)  its op {n} is a message that was sent after the purge's reply
================================================================================
