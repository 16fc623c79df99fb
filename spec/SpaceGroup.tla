------------------------------ MODULE SpaceGroup ------------------------------
(* How a removal commits on full disks, complete in this module.

   An op commits only when a majority has stored it, and a follower refuses an
   append for which it has no room. No check by the leader can prevent that: another
   partition or program may take the room first, or the follower that had it may
   fail. A removal that follows such an append would wait for ever. One rule frees it:

       No op waits for an append whose outcome is known. If the append is not
       committed, its leader gives way, and the next election drops it. If it is,
       the follower skips it, and gets the messages in a snapshot after the removal.

   The outcome is unknown if a leader that had the append has stopped, and
   the replicas that are down may complete a majority for it. No rule can help then.
   The others cannot tell that state from one in which a client has the reply, so
   they must keep the append. Nor can they tell it from one in which only they hold
   the append, so they must not commit it until a majority of them has stored it.

   An election and the transfer of an op or a snapshot are atomic, and a leader
   stops when the next one is elected; AgreedLog has the details. Space shows that
   a full replica frees the messages below a committed removal. Here a message
   therefore takes one unit of space until then, and other ops take none. In Go, a
   replica learns from heartbeats which ops are safe, and forgets that when it stops. *)
EXTENDS Integers, Sequences, FiniteSets

CONSTANTS
    Replicas,
    Partitions,   \* each has a replica on every disk
    Capacity,     \* of a disk, in messages
    MaxAppends,
    MaxFaults     \* replicas that stop, and leaders that lose their quorum for a moment

VARIABLES
    log,        \* log[p][r]: the ops that replica r of partition p has acknowledged
    gap,        \* gap[p][r]: the numbers of those that it has skipped
    floor,      \* floor[p][r]: it knows that the leaders up to term t have committed at most `ops`
    yielding,   \* yielding[p]: the replicas that have given way, and do not campaign
    leader,     \* leader[p]: that of the last term
    leading,    \* leading[p]: whether it still leads
    term,       \* term[p]
    committed,  \* committed[p]: the committed ops
    down,       \* the replicas that have stopped
    orphans,    \* ghost: the appends with which a replica has led before it stopped
    others,     \* others[r]: the space that another program has taken
    appends,
    faults

disks   == <<log, gap>>
roles   == <<floor, yielding, leader, leading, term>>
world   == <<down, orphans, others, faults>>
vars    == <<disks, roles, committed, appends, world>>

Max(S)         == CHOOSE x \in S : \A y \in S : y <= x
Min(S)         == CHOOSE x \in S : \A y \in S : x <= y
IsMajority(Q)  == 2 * Cardinality(Q) > Cardinality(Replicas)
Prefix(s, n)   == SubSeq(s, 1, n)
IsPrefix(s, t) == Len(s) <= Len(t) /\ s = Prefix(t, Len(s))
LastTerm(s)    == IF s = <<>> THEN 0 ELSE s[Len(s)].t
Up             == Replicas \ down

(* A floor counts in elections once its leader has announced it. *)
Floor(t, ops) == [t |-> t, ops |-> ops, announced |-> FALSE]
NoFloor       == Floor(-1, <<>>)

(* The messages below Start(s) are removed as of the ops s. *)
Start(s)       == Max({0} \cup {s[i].below : i \in DOMAIN s})
Retained(p, s) == {i \in DOMAIN s : s[i].k = "append" /\ i >= Start(committed[p])}

Used(held(_)) == Cardinality(UNION {{p} \X held(p) : p \in Partitions})
Free(r)       == Capacity - others[r] - Used(LAMBDA p : Retained(p, log[p][r]) \ gap[p][r])

(* A client asks for a removal in one partition. Faults matter only until that commits, and appends only in front of it. *)
Asked   == Max(Partitions)
Removed == Start(committed[Asked]) > 0
Pending == ~Removed

Init ==
    LET first == Max(Replicas) IN
    /\ log = [p \in Partitions |-> [r \in Replicas |-> <<>>]]
    /\ gap = [p \in Partitions |-> [r \in Replicas |-> {}]]
    /\ floor = [p \in Partitions |-> [r \in Replicas |-> IF r = first THEN Floor(1, <<>>) ELSE NoFloor]]
    /\ yielding = [p \in Partitions |-> {}] /\ leader = [p \in Partitions |-> first]
    /\ leading = [p \in Partitions |-> TRUE] /\ term = [p \in Partitions |-> 1]
    /\ committed = [p \in Partitions |-> <<>>]
    /\ down = {} /\ orphans = {} /\ others = [r \in Replicas |-> 0] /\ appends = 0 /\ faults = 0

------------------------------------------------------------------------------
(* THE LEADER. *)
Own(p)    == log[p][leader[p]]
Serves(p) == leading[p] /\ gap[p][leader[p]] = {}

Propose(p, kind, below) ==
    /\ log' = [log EXCEPT ![p][leader[p]] = Append(@, [k |-> kind, t |-> term[p], by |-> leader[p], below |-> below])]
    /\ UNCHANGED <<gap, roles, committed, world>>

(* It takes an append only if it has room, and so has a majority.
   Go: impl/replica.fullDisk.refuses *)
Publish(p) ==
    /\ Serves(p) /\ Start(Own(Asked)) = 0 /\ appends < MaxAppends /\ appends' = appends + 1
    /\ Free(leader[p]) > 0 /\ IsMajority({r \in Up : Free(r) > 0})
    /\ Propose(p, "append", 0)

(* The client repeats its request to each leader. The op removes the messages that
   are committed by then, so appends in front of it may be retained. *)
IsAsked(p) == p = Asked

ProposeRemoval(p) ==
    /\ Serves(p) /\ IsAsked(p) /\ Start(Own(p)) = 0
    /\ Propose(p, "remove", Len(committed[p]) + 1) /\ UNCHANGED appends

Holders(p, n) == {r \in Replicas : IsPrefix(Prefix(Own(p), n), log[p][r])}

Committable(p) == {n \in Len(committed[p]) + 1 .. Len(Own(p)) : Own(p)[n].t = term[p] /\ IsMajority(Holders(p, n))}

Commit(p) ==
    /\ leading[p] /\ Committable(p) # {}
    /\ LET ops == Prefix(Own(p), Max(Committable(p))) IN
       /\ committed' = [committed EXCEPT ![p] = ops]
       /\ floor' = [floor EXCEPT ![p][leader[p]].ops = ops]
    /\ yielding' = [yielding EXCEPT ![p] = {}]
    /\ UNCHANGED <<disks, leader, leading, term, appends, world>>

------------------------------------------------------------------------------
(* A FOLLOWER. It takes every op that needs no space.
   Go: impl/replica.takeEntries *)
Match(p, r) == Max({n \in 0 .. Len(Own(p)) : r \in Holders(p, n)})

Fits(p, r, n) == n \in Retained(p, Own(p)) => Free(r) > 0

CanReceive(p, r) ==
    LET n == Match(p, r) + 1 IN
    r \in Up /\ n \in DOMAIN Own(p) /\ n > Max({0} \cup gap[p][leader[p]]) /\ Fits(p, r, n)

Receive(p, r) ==
    /\ leading[p] /\ CanReceive(p, r)
    /\ log' = [log EXCEPT ![p][r] = Prefix(Own(p), Match(p, r) + 1)]
    /\ UNCHANGED <<gap, roles, committed, appends, world>>

(* The leader has uncommitted ops, and no majority can take the next one.
   Go: impl/replica.tickBlocked *)
Blocked(p) ==
    /\ Len(committed[p]) < Len(Own(p)) /\ Committable(p) = {}
    /\ \A r \in Replicas : ~CanReceive(p, r)

------------------------------------------------------------------------------
(* A COMMITTED APPEND. An op is safe once a majority without gaps has it. A follower that
   lacks a safe op may skip to the last committed one. That majority holds all that it gives up.
   Go: impl/replica.maySkip *)
Has(p, r, n) == IsPrefix(Prefix(committed[p], n), log[p][r])

IsSafe(p, n) == n \in DOMAIN committed[p] /\ IsMajority({r \in Replicas : gap[p][r] = {} /\ Has(p, r, n)})

MaySkip(p, r) == Blocked(p) /\ IsSafe(p, Match(p, r) + 1)

Skip(p, r) ==
    /\ leading[p] /\ r \in Up /\ MaySkip(p, r)
    /\ log' = [log EXCEPT ![p][r] = committed[p]]
    /\ gap' = [gap EXCEPT ![p][r] = Min(@ \cup {Match(p, r) + 1}) .. Len(committed[p])]
    /\ UNCHANGED <<roles, committed, appends, world>>

(* A snapshot fills the gap, and the later ops stay. *)
Install(p, r) ==
    /\ Serves(p) /\ r \in Up /\ gap[p][r] # {}
    /\ Cardinality(Retained(p, committed[p]) \cap gap[p][r]) <= Free(r)
    /\ gap' = [gap EXCEPT ![p][r] = {}]
    /\ UNCHANGED <<log, roles, committed, appends, world>>

------------------------------------------------------------------------------
(* AN UNCOMMITTED APPEND. Only a leader commits the ops that it proposes, so it knows
   which of them are not committed. It announces that floor when it gives way. A
   replica whose log ends in no later term then votes as if it ended at the floor.
   Go: impl/consensus.waive *)
Covers(f, s) == LastTerm(s) <= f.t

(* Half of an even group has a member of every majority, so one further voter need not defend
   anything. That is the leader that has just given way. *)
IsSpareVoter(p, r, yielded) == Cardinality(Replicas) % 2 = 0 /\ r = leader[p] /\ r \in yielded

AtLeast(s, t) == LastTerm(s) > LastTerm(t) \/ (LastTerm(s) = LastTerm(t) /\ Len(s) >= Len(t))

Defended(p, r, f, yielded) ==
    IF IsSpareVoter(p, r, yielded) THEN <<>>
    ELSE IF f.announced /\ Covers(f, log[p][r]) /\ AtLeast(log[p][r], f.ops) THEN f.ops ELSE log[p][r]

Electable(p, floors, yielded) ==
    {c \in Up \ yielded : IsMajority({r \in Up : r = c \/ AtLeast(log[p][c], Defended(p, r, floors[r], yielded))})}

(* If no other replica can win, the leader is elected again in Go, and keeps its floor. *)
GiveWay(p) ==
    LET floors  == [r \in Replicas |-> IF r \in Up THEN [floor[p][leader[p]] EXCEPT !.announced = TRUE] ELSE NoFloor]
        yielded == yielding[p] \cup {leader[p]}
    IN /\ leading[p] /\ Blocked(p) /\ Electable(p, floors, yielded) # {}
       /\ leading' = [leading EXCEPT ![p] = FALSE]
       /\ floor' = [floor EXCEPT ![p] = floors] /\ yielding' = [yielding EXCEPT ![p] = yielded]
       /\ UNCHANGED <<disks, leader, term, committed, appends, world>>

(* An earlier leader may have committed any op that a new one has inherited, unless a floor says otherwise. *)
Inherited(p, c) ==
    LET s == log[p][c] IN IF Covers(floor[p][c], s) THEN Prefix(s, Min({Len(s), Len(floor[p][c].ops)})) ELSE s

Lead(p, c) ==
    /\ leader' = [leader EXCEPT ![p] = c] /\ leading' = [leading EXCEPT ![p] = TRUE]
    /\ term' = [term EXCEPT ![p] = @ + 1]
    /\ log' = [log EXCEPT ![p][c] = Append(@, [k |-> "other", t |-> term[p] + 1, by |-> c, below |-> 0])]
    /\ floor' = [floor EXCEPT ![p][c] = Floor(term[p] + 1, Inherited(p, c))]
    /\ UNCHANGED <<gap, yielding, committed, appends, world>>

Elect(p, c) == ~leading[p] /\ c \in Electable(p, floor[p], yielding[p]) /\ Lead(p, c)

(* A replica with a gap can lead, but not serve. It hands over once a follower has its log.
   Go: impl/replica.handOver *)
HandOver(p, c) ==
    /\ leading[p] /\ ~Serves(p) /\ committed[p] = Own(p) /\ IsMajority(Up)
    /\ c \in Up /\ gap[p][c] = {} /\ log[p][c] = Own(p) /\ Lead(p, c)

------------------------------------------------------------------------------
(* THE FAULTS. They take so long that the replicas which have given way campaign again. *)
Fault == Pending /\ appends > 0 /\ faults < MaxFaults /\ faults' = faults + 1 /\ yielding' = [p \in Partitions |-> {}]

LedWith(r) == LET s == log[Asked][r] IN {n \in Retained(Asked, s) : \E i \in n .. Len(s) : s[i].by = r}

Stop(r) ==
    /\ Fault /\ r \in Up /\ down' = down \cup {r}
    /\ leading' = [p \in Partitions |-> leading[p] /\ leader[p] # r]
    /\ floor' = [p \in Partitions |-> [floor[p] EXCEPT ![r] = NoFloor]]
    /\ orphans' = orphans \cup {log[Asked][r][n] : n \in LedWith(r)}
    /\ UNCHANGED <<disks, leader, term, committed, appends, others>>

Restart(r) == r \in down /\ down' = down \ {r} /\ UNCHANGED <<disks, roles, committed, appends, orphans, others, faults>>

Depose(p) ==
    /\ Fault /\ leading[p] /\ leading' = [leading EXCEPT ![p] = FALSE]
    /\ UNCHANGED <<disks, floor, leader, term, committed, appends, down, orphans, others>>

(* Another program takes the free space. That matters only if the replica's next op is an append. *)
TakeSpace(r) ==
    /\ Pending /\ Free(r) > 0 /\ \E p \in Partitions : Match(p, r) + 1 \in Retained(p, Own(p))
    /\ others' = [others EXCEPT ![r] = @ + Free(r)]
    /\ UNCHANGED <<disks, roles, committed, appends, down, orphans, faults>>

Work == \E p \in Partitions :
    \/ ProposeRemoval(p) \/ Commit(p) \/ GiveWay(p)
    \/ \E r \in Replicas : Receive(p, r) \/ Skip(p, r) \/ Install(p, r) \/ Elect(p, r) \/ HandOver(p, r)

Next ==
    \/ \E p \in Partitions : Publish(p) \/ Depose(p)
    \/ \E r \in Replicas : TakeSpace(r) \/ Stop(r) \/ Restart(r)
    \/ Work

Spec == Init /\ [][Next]_vars /\ WF_vars(Work)

------------------------------------------------------------------------------
(* THE GUARANTEES. *)
TypeOK == \A r \in Replicas : Free(r) \in 0 .. Capacity

(* No election drops a committed op. *)
LeaderHasCommitted == \A p \in Partitions : leading[p] => IsPrefix(committed[p], Own(p))

(* Every majority has a replica without a gap, and journals from which that one can get the other committed ops. *)
MajorityHasCommitted ==
    \A p \in Partitions : \A Q \in {S \in SUBSET Replicas : IsMajority(S)} : \E whole \in Q :
        /\ gap[p][whole] = {}
        /\ \A n \in DOMAIN committed[p] : \E r \in Q : Has(p, r, n) /\ n > Max({0} \cup gap[p][r])

RetainedFit(r) == others[r] + Used(LAMBDA p : Retained(p, committed[p])) <= Capacity

Applied == Removed /\ \A r \in Up : RetainedFit(r) => IsPrefix(committed[Asked], log[Asked][r]) /\ gap[Asked][r] = {}

(* The leader has an append whose outcome is unknown, and that no majority can store. *)
InDoubt ==
    \E n \in Retained(Asked, Own(Asked)) :
        /\ Own(Asked)[n] \in orphans /\ ~IsSafe(Asked, n)
        /\ IsMajority(Holders(Asked, n) \cup down) /\ ~IsMajority({r \in Up : r \in Holders(Asked, n) \/ Free(r) > 0})

Excused == ~IsMajority(Up) \/ InDoubt

(* While a majority is up, the removal commits, and reaches each replica on whose disk the retained messages fit. *)
RemovalIsApplied == <>[](Applied \/ Excused)

\* The words in which a counterexample reports these expressions.
\* TERM Applied \/ Excused  every running replica has applied the removal
\* STEP Publish         the leader of partition {p} journals an append
\* STEP ProposeRemoval  the leader of partition {p} journals the removal
\* STEP Commit          the leader of partition {p} commits what a majority has stored
\* STEP Receive         replica {r} of partition {p} journals the leader's next op
\* STEP Skip            replica {r} of partition {p} skips the committed ops, for which it has no room
\* STEP Install         replica {r} of partition {p} installs a snapshot of the ops that it has skipped
\* STEP GiveWay         no majority can store the log of the leader of partition {p}, so it gives way
\* STEP Elect           replica {c} becomes the leader of partition {p}
\* STEP HandOver        the leader of partition {p} has skipped ops, so replica {c} takes over
\* STEP Stop            replica {r} stops
\* STEP Restart         replica {r} restarts
\* STEP Depose          the leader of partition {p} loses its quorum for a moment
\* STEP TakeSpace       another program takes the free space of disk {r}
\* STATE others[r]      space of the other program on disk {r}
\* STATE floor[p][r]    -
\* STATE orphans        -
\* STATE appends        -
\* STATE faults         -
==============================================================================
