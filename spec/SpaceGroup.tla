------------------------------ MODULE SpaceGroup ------------------------------
(* How a removal commits on full disks, complete in this module.

   An op commits only when a majority has stored it, and a follower refuses an
   append for which it has no room. No check by the leader can prevent that,
   because another partition or program may take the room first. A removal that
   follows such an append would wait for ever. One rule frees it:

       A leader whose log no majority can store gives way. The election of a
       replica with a shorter log drops the appends.

   With an even number of replicas, the rule fails if the leader has inherited the
   appends or has restarted (limit-pair-inherits-appends). So it does while a replica
   is down, which is not modelled. In Go, a replica that has given way therefore
   campaigns again after a while.

   An election and the transfer of an op or a snapshot are atomic, and a leader
   stops when the next one is elected; AgreedLog has the details. Space shows that
   a full replica frees the messages below a committed removal. Here a message
   therefore takes one unit of space until then, and other ops take none. *)
EXTENDS Integers, Sequences, FiniteSets

CONSTANTS
    Replicas,
    Partitions,   \* each has a replica on every disk
    Capacity,     \* of a disk, in messages
    MaxAppends,
    MaxFaults     \* crashes of a leader

VARIABLES
    log,        \* log[p][r]: the journal of replica r of partition p
    floor,      \* floor[p][r]: the last op that it defends in an election, or All
    yielding,   \* yielding[p]: the replicas that have given way, and do not campaign
    leader,     \* leader[p], or None
    term,       \* term[p]
    committed,  \* committed[p]: the committed ops
    others,     \* others[r]: the space that another program has taken
    appends,
    faults

roles   == <<floor, yielding, leader, term>>
world   == <<others, faults>>
vars    == <<log, roles, committed, appends, world>>

None == 0
All  == -1

Max(S)         == CHOOSE x \in S : \A y \in S : y <= x
IsMajority(Q)  == 2 * Cardinality(Q) > Cardinality(Replicas)
Prefix(s, n)   == SubSeq(s, 1, n)
IsPrefix(s, t) == Len(s) <= Len(t) /\ s = Prefix(t, Len(s))
Op(p, kind, below) == [k |-> kind, t |-> term[p], below |-> below]

(* The messages below Start(s) are removed as of the ops s. *)
Start(s)       == Max({0} \cup {s[i].below : i \in DOMAIN s})
Retained(p, s) == {i \in DOMAIN s : s[i].k = "append" /\ i >= Start(committed[p])}

Used(held(_)) == Cardinality(UNION {{p} \X held(p) : p \in Partitions})
Free(r)       == Capacity - others[r] - Used(LAMBDA p : Retained(p, log[p][r]))

(* A client asks for a removal in one partition. Appends and faults matter only until that commits. *)
Asked   == Max(Partitions)
Removed == Start(committed[Asked]) > 0
Pending == ~Removed

Init ==
    LET first == Max(Replicas) IN
    /\ log = [p \in Partitions |-> [r \in Replicas |-> <<>>]]
    /\ floor = [p \in Partitions |-> [r \in Replicas |-> IF r = first THEN 0 ELSE All]]
    /\ yielding = [p \in Partitions |-> {}] /\ leader = [p \in Partitions |-> first]
    /\ term = [p \in Partitions |-> 1] /\ committed = [p \in Partitions |-> <<>>]
    /\ appends = 0
    /\ others = [r \in Replicas |-> 0] /\ faults = 0

------------------------------------------------------------------------------
(* THE LEADER. *)
Led(p)  == leader[p] # None
Own(p)  == log[p][leader[p]]
Propose(p, op) == log' = [log EXCEPT ![p][leader[p]] = Append(@, op)]

(* It takes an append only if it has room, and so has a majority.
   Go: impl/replica.lacksRoom *)
Publish(p) ==
    /\ Led(p) /\ Pending /\ appends < MaxAppends /\ appends' = appends + 1
    /\ Free(leader[p]) > 0 /\ IsMajority({r \in Replicas : Free(r) > 0})
    /\ Propose(p, Op(p, "append", 0))
    /\ UNCHANGED <<roles, committed, world>>

(* The client repeats its request to each leader. The op removes the messages that
   are committed by then, so appends in front of it may be retained. *)
ProposeRemoval(p) ==
    /\ Led(p) /\ p = Asked /\ Start(Own(p)) = 0
    /\ Propose(p, Op(p, "remove", Len(committed[p]) + 1))
    /\ UNCHANGED <<roles, committed, appends, world>>

Holders(p, n) == {r \in Replicas : IsPrefix(Prefix(Own(p), n), log[p][r])}

Committable(p) == {n \in Len(committed[p]) + 1 .. Len(Own(p)) : Own(p)[n].t = term[p] /\ IsMajority(Holders(p, n))}

Commit(p) ==
    /\ Led(p) /\ Committable(p) # {}
    /\ committed' = [committed EXCEPT ![p] = Prefix(Own(p), Max(Committable(p)))]
    /\ floor' = [floor EXCEPT ![p] = [r \in Replicas |-> IF r = leader[p] THEN Max(Committable(p)) ELSE All]]
    /\ yielding' = [yielding EXCEPT ![p] = {}]
    /\ UNCHANGED <<log, leader, term, appends, world>>

------------------------------------------------------------------------------
(* A FOLLOWER. It takes every op that needs no space.
   Go: impl/replica.takeEntries *)
Match(p, r) == Max({n \in 0 .. Len(Own(p)) : r \in Holders(p, n)})

Fits(p, r, n) == n \in Retained(p, Own(p)) => Free(r) > 0

CanReceive(p, r) == Match(p, r) < Len(Own(p)) /\ Fits(p, r, Match(p, r) + 1)

Receive(p, r) ==
    /\ Led(p) /\ CanReceive(p, r)
    /\ log' = [log EXCEPT ![p][r] = Prefix(Own(p), Match(p, r) + 1)]
    /\ floor' = [floor EXCEPT ![p][r] = All]
    /\ UNCHANGED <<yielding, leader, term, committed, appends, world>>

------------------------------------------------------------------------------
(* THE RULE. The leader has uncommitted ops, and no majority can take the next one.
   Go: impl/replica.tickGivingWay *)
Blocked(p) ==
    /\ Len(committed[p]) < Len(Own(p)) /\ Committable(p) = {}
    /\ \A r \in Replicas : ~CanReceive(p, r)

GiveWay(p) ==
    /\ Led(p) /\ Blocked(p)
    /\ leader' = [leader EXCEPT ![p] = None] /\ yielding' = [yielding EXCEPT ![p] = @ \cup {leader[p]}]
    /\ UNCHANGED <<log, floor, term, committed, appends, world>>

(* Only a leader commits the ops that it proposes. It therefore knows which of them
   are not committed, and once it has given way, it votes as if it lacked those.
   Without its vote, the others may be no majority.
   Go: impl/replica.waiveUncommitted *)
Defended(p, r) == IF r \in yielding[p] /\ floor[p][r] # All THEN Prefix(log[p][r], floor[p][r]) ELSE log[p][r]

(* An earlier leader may have committed any op that a new one has inherited. *)
Inherited(p, r) == Len(log[p][r])

LastTerm(s)   == IF s = <<>> THEN 0 ELSE s[Len(s)].t
AtLeast(s, t) == LastTerm(s) > LastTerm(t) \/ (LastTerm(s) = LastTerm(t) /\ Len(s) >= Len(t))

Electable(p) == {c \in Replicas \ yielding[p] : IsMajority({r \in Replicas : AtLeast(log[p][c], Defended(p, r))})}

Elect(p, c) ==
    /\ ~Led(p) /\ c \in Electable(p)
    /\ leader' = [leader EXCEPT ![p] = c] /\ term' = [term EXCEPT ![p] = @ + 1]
    /\ log' = [log EXCEPT ![p][c] = Append(@, [k |-> "other", t |-> term[p] + 1, below |-> 0])]
    /\ floor' = [floor EXCEPT ![p][c] = Inherited(p, c)]
    /\ UNCHANGED <<yielding, committed, appends, world>>

------------------------------------------------------------------------------
(* THE FAULTS. A leader that restarts has forgotten what it has committed. *)
Crash(p) ==
    /\ Led(p) /\ Pending /\ faults < MaxFaults /\ faults' = faults + 1
    /\ leader' = [leader EXCEPT ![p] = None] /\ floor' = [floor EXCEPT ![p][leader[p]] = All]
    /\ UNCHANGED <<log, yielding, term, committed, appends, others>>

TakeSpace(r) ==
    /\ Pending /\ Free(r) > 0 /\ others' = [others EXCEPT ![r] = @ + 1]
    /\ UNCHANGED <<log, roles, committed, appends, faults>>

Work == \E p \in Partitions :
    \/ ProposeRemoval(p) \/ Commit(p) \/ GiveWay(p)
    \/ \E r \in Replicas : Receive(p, r) \/ Elect(p, r)

Next ==
    \/ \E p \in Partitions : Publish(p) \/ Crash(p)
    \/ \E r \in Replicas : TakeSpace(r)
    \/ Work

Spec == Init /\ [][Next]_vars /\ WF_vars(Work)

------------------------------------------------------------------------------
(* THE GUARANTEES. *)
TypeOK == \A r \in Replicas : Free(r) \in 0 .. Capacity

(* No election drops a committed op. *)
LeaderHasCommitted == \A p \in Partitions : Led(p) => IsPrefix(committed[p], Own(p))

RetainedFit(r) == others[r] + Used(LAMBDA p : Retained(p, committed[p])) <= Capacity

Applied == Removed /\ \A r \in Replicas : RetainedFit(r) => IsPrefix(committed[Asked], log[Asked][r])

(* The removal commits, and reaches each replica on whose disk the retained messages fit. *)
RemovalIsApplied == <>[]Applied

\* The words in which a counterexample reports these expressions.
\* TERM Applied  every replica has applied the removal
\* STEP Publish         the leader of partition {p} journals an append
\* STEP ProposeRemoval  the leader of partition {p} journals the removal
\* STEP Commit          the leader of partition {p} commits what a majority has stored
\* STEP Receive         replica {r} of partition {p} journals the leader's next op
\* STEP GiveWay         no majority can store the log of the leader of partition {p}, so it gives way
\* STEP Elect           replica {c} becomes the leader of partition {p}
\* STEP Crash           the leader of partition {p} crashes and restarts
\* STEP TakeSpace       another program takes the room for a message on disk {r}
\* STATE others[r]      space of the other program on disk {r}
\* STATE floor[p][r]    -
\* STATE appends        -
\* STATE faults         -
==============================================================================
