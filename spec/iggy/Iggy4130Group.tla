----------------------------- MODULE Iggy4130Group -----------------------------
(* Three replicas under the rules of Iggy's pull request 4130, as read at commit
   0e678dc. A purge is one step here; Iggy4130 has its disk writes and bookmarks.

   Both policies are `replicated`, so a restart loses the journal and any messages
   that have not reached the segments, but keeps the reset record. Either one
   follower restarts while the others serve, or all replicas restart together. None
   restarts during the purge. A model without restarts holds under every policy.

   Replica 1 always leads, and the messages of consensus are left out. A
   configuration may replace each operator marked RULE. docs/findings.md has the
   results. *)
EXTENDS Integers, Sequences, FiniteSets

CONSTANTS
    Quiet,   \* clients send nothing from the purge's request until every replica has purged
    MaxMessages, MaxPurges, MaxRestarts
ASSUME MaxPurges \in {0, 1}

Leader    == 1
Followers == {2, 3}
Replicas  == {Leader} \cup Followers

VARIABLES
    ops,             \* the leader's journal: the number of each message, or PurgeOp
    intent,          \* the generation that the metadata plane has committed
    replica,         \* see Init; `held` is the length of the replica's journal
    ghost_sent,      \* the number of messages so far
    ghost_purged,    \* how many of them the leader received before its purge
    ghost_restarts

ghosts == <<ghost_sent, ghost_purged, ghost_restarts>>
vars   == <<ops, intent, replica, ghosts>>

PurgeOp == 0

Serving     == {r \in Replicas : replica[r].serves}
Commit      == replica[Leader].applied
Majority(S) == 2 * Cardinality(S) > Cardinality(Replicas)
Purging     == \E r \in Replicas : replica[r].gen < intent

-------------------------------------------------------------------------------
(* RULE: each replica purges when it learns of the intent. The fix is TRUE: the leader
   journals the purge, and its op is every replica's floor. *)
PurgeIsOp == FALSE

(* RULE: a restarted replica drops its floor if the group has chosen an empty history.
   The defect that the author reported is FALSE. *)
DropsFloor == TRUE

(* RULE: if that history is not empty, a replica that has purged needs a snapshot. *)
NeedsSnapshot(r) == replica[r].gen > 0 /\ ops # <<>>

(* RULE: a leader offers no snapshot before its first commit. *)
MayOffer == Commit > 0

(* RULE: an install lowers the floor to the snapshot's op. *)
Rebased(floor) == IF floor > Commit THEN Commit ELSE floor

(* RULE: the leader accepts writes as soon as it serves. *)
MayAccept == TRUE

(* The fixes, for MayAccept and NeedsSnapshot. *)
MajorityServes   == Majority(Serving)
EveryFollower(r) == r \in Followers

(* The mutants, for NeedsSnapshot and Rebased. *)
NoReplica(r)     == FALSE
SameFloor(floor) == floor

-------------------------------------------------------------------------------
Init ==
    /\ ops = <<>> /\ intent = 0
    /\ replica = [r \in Replicas |->
                    [serves |-> TRUE, held |-> 0, applied |-> 0, gen |-> 0, floor |-> 0, messages |-> {}]]
    /\ ghost_sent = 0 /\ ghost_purged = 0 /\ ghost_restarts = 0

Journal(o) ==
    /\ Leader \in Serving /\ MayAccept
    /\ ops' = Append(ops, o)
    /\ replica' = [replica EXCEPT ![Leader].held = Len(ops')]

LeaderHasPurge == replica[Leader].gen > 0 \/ \E n \in DOMAIN ops : ops[n] = PurgeOp

SendMessage(m) ==
    /\ m = ghost_sent + 1 /\ ~(Quiet /\ Purging) /\ Journal(m)
    /\ ghost_sent' = m
    /\ ghost_purged' = IF LeaderHasPurge THEN ghost_purged ELSE m
    /\ UNCHANGED <<intent, ghost_restarts>>

Receive(r) ==
    /\ r \in Serving /\ replica[r].held < Len(ops)
    /\ replica' = [replica EXCEPT ![r].held = @ + 1]
    /\ UNCHANGED <<ops, intent, ghosts>>

PurgedAt(f, floor) == [f EXCEPT !.gen = intent, !.floor = floor, !.messages = {}]

(* State f after its next op. *)
Applied(f) ==
    LET n == f.applied + 1
        g == [f EXCEPT !.applied = n]
    IN IF n <= f.floor THEN g
       ELSE IF ops[n] = PurgeOp THEN PurgedAt(g, n)
       ELSE [g EXCEPT !.messages = @ \cup {ops[n]}]

Acknowledge ==
    /\ Majority({r \in Serving : replica[r].held > Commit})
    /\ replica' = [replica EXCEPT ![Leader] = Applied(@)]
    /\ UNCHANGED <<ops, intent, ghosts>>

Apply(r) ==
    /\ replica[r].applied < replica[r].held /\ replica[r].applied < Commit
    /\ replica' = [replica EXCEPT ![r] = Applied(@)]
    /\ UNCHANGED <<ops, intent, ghosts>>

RequestPurge ==
    /\ intent < MaxPurges /\ Serving = Replicas
    /\ Quiet => \A r \in Replicas : replica[r].applied = Len(ops)
    /\ intent' = intent + 1
    /\ UNCHANGED <<ops, replica, ghosts>>

PurgeLocally(r) ==
    /\ ~PurgeIsOp /\ replica[r].gen < intent
    /\ replica' = [replica EXCEPT ![r] = PurgedAt(@, @.held)]
    /\ UNCHANGED <<ops, intent, ghosts>>

ProposePurge ==
    /\ PurgeIsOp /\ intent > 0 /\ ~LeaderHasPurge /\ Journal(PurgeOp)
    /\ UNCHANGED <<intent, ghosts>>

-------------------------------------------------------------------------------
(* The replicas in S restart. Those in `flushed` had written their messages to segments.
   A model with a purge has its restarts afterwards. *)
Restart(S, flushed) ==
    /\ ghost_restarts < MaxRestarts /\ intent = MaxPurges /\ ~Purging
    /\ replica' = [r \in Replicas |->
        IF r \notin S THEN replica[r]
        ELSE [replica[r] EXCEPT !.serves = FALSE, !.held = 0, !.applied = 0,
                                !.messages = IF r \in flushed THEN @ ELSE {}]]
    /\ ghost_restarts' = ghost_restarts + 1
    /\ UNCHANGED <<intent, ghost_sent, ghost_purged>>

RestartFollower(r) == Serving = Replicas /\ UNCHANGED ops /\ \E flushed \in SUBSET {r} : Restart({r}, flushed)
RestartAll         == ops' = <<>> /\ \E flushed \in SUBSET Replicas : Restart(Replicas, flushed)

(* A restarted replica learns which history the group has chosen. The leader is first. *)
AdoptHistory(r) ==
    /\ r \notin Serving /\ (r \in Followers => Leader \in Serving) /\ ~NeedsSnapshot(r)
    /\ replica' = [replica EXCEPT ![r].serves = TRUE, ![r].floor = IF DropsFloor THEN 0 ELSE @]
    /\ UNCHANGED <<ops, intent, ghosts>>

InstallSnapshot(r) ==
    /\ r \notin Serving /\ Leader \in Serving /\ NeedsSnapshot(r) /\ MayOffer
    /\ replica' = [replica EXCEPT ![r] = [replica[Leader] EXCEPT !.held = Commit, !.floor = Rebased(replica[r].floor)]]
    /\ UNCHANGED <<ops, intent, ghosts>>

Progress ==
    \/ Acknowledge \/ ProposePurge
    \/ \E r \in Replicas : PurgeLocally(r) \/ AdoptHistory(r)
    \/ \E r \in Followers : Receive(r) \/ Apply(r) \/ InstallSnapshot(r)

Next ==
    \/ \E m \in 1 .. MaxMessages : SendMessage(m)
    \/ RequestPurge \/ Progress \/ RestartAll
    \/ \E r \in Followers : RestartFollower(r)

Spec == Init /\ [][Next]_vars /\ WF_vars(Progress)

-------------------------------------------------------------------------------
(* The committed messages that replica r has passed, and that follow the leader's purge. *)
Fresh(r) == {m \in {ops[n] : n \in 1 .. replica[r].applied} : m > ghost_purged}

(* No replica erases or hides a message that the leader accepted after its purge. *)
NoFreshLoss == \A r \in Serving : \A m \in Fresh(r) : m \in replica[r].messages

(* A replica that has purged shows no message that the leader accepted before its purge. *)
NoResurrectedMessage == \A r \in Serving : replica[r].gen > 0 => \A m \in replica[r].messages : m > ghost_purged

(* Replicas that have applied the same ops and purges show the same messages. *)
SameMessages == \A r, s \in Serving :
    replica[r].applied = Commit /\ replica[s].applied = Commit /\ replica[r].gen = replica[s].gen =>
        \A m \in replica[r].messages : m \in replica[s].messages

Recovered == Commit = Len(ops) /\ Serving = Replicas

(* Once the restarts have ended, every op commits and every replica serves. *)
GroupRecovers == <>[]Recovered

\* The words in which a counterexample reports the steps, the state and the harm.
\* STEP SendMessage      the leader, replica 1, journals m{m}
\* STEP Receive          replica {r} journals the next op
\* STEP Acknowledge      the leader commits and acknowledges the next op
\* STEP Apply            replica {r} applies the next op, unless its floor covers it
\* STEP RequestPurge     the metadata plane commits a purge
\* STEP PurgeLocally     replica {r} purges, with its own last op as the floor
\* STEP ProposePurge     the leader journals the purge
\* STEP RestartFollower  replica {r} restarts without its journal
\* STEP RestartAll       all replicas restart without their journals, so op numbers restart
\* STEP AdoptHistory     replica {r} adopts the group's history, and serves
\* STEP InstallSnapshot  replica {r} installs the leader's snapshot, and serves
\* STATE m \in replica[r].messages  messages of replica {r}: m{m}
\* STATE replica[r].gen             generation of replica {r}
\* STATE replica[r].floor           floor of replica {r}
\* STATE replica[r].applied         applied op of replica {r}
\* STATE replica[r].held            -
\* STATE replica[r].serves          -
\* STATE ops                        -
\* STATE intent                     -
\* STATE ghost_sent                 -
\* STATE ghost_purged               -
\* STATE ghost_restarts             -
\* TERM Recovered  every op is committed and every replica serves
\* HARM NoFreshLoss: m \in replica[r].messages  replica {r} lacks m{m}, which the leader accepted and acknowledged after its purge
\* HARM NoResurrectedMessage: m > ghost_purged  replica {r} has purged, but shows m{m} from before the leader's purge
\* HARM SameMessages: m \in replica[s].messages  replicas {r} and {s} are both up to date, but only replica {r} shows m{m}
\* HARM Recovered: Commit = Len(ops)  op {Len(ops)} is not committed
================================================================================
