------------------------------ MODULE Compaction ------------------------------
(* A compacted partition whose replicas each clean their own log, complete in
   this module. purgelab's replica has no compaction.

   A tombstone deletes a key, and a marker ends a transaction. Both expire in
   time. A replica that has copied a record, but not the tombstone or the marker
   that decides its fate, must not miss that decision. The rule here is that
   they expire only below a limit, up to which every replica has cleaned its
   log. MCCompaction has Kafka's rules, under which they expire by time alone.

   One key stands for all, and one producer for all, because both are
   independent. Every record is committed once the leader has it, so there are
   no tails to truncate. A replica is absent for as long as it takes no step,
   and any retention time may pass between two steps. *)
EXTENDS Integers, Sequences

CONSTANTS
    Replicas,    \* numbers; replica 1 leads first
    Founders,    \* the replicas that are members from the start
    Kinds,       \* the kinds of record that the producer writes
    MaxRecords,
    Faults,      \* the names of the actions below FAULTS that may occur
    MaxFaults

VARIABLES
    history,     \* every record that was written, as if nothing were cleaned
    log,         \* per replica: its records, and the offset through which it has cleaned them
    disk,        \* per replica: the log that a restart finds
    leader,
    reports,     \* per replica: the offset that each member has reported to it as leader
    limit,       \* the highest limit that any replica may have been told
    faults       \* the number of faults so far

vars == <<history, log, disk, leader, reports, limit, faults>>

Min(S)    == CHOOSE x \in S : \A y \in S : x <= y
Max(S)    == CHOOSE x \in S : \A y \in S : x >= y
Members   == DOMAIN reports[leader]
Empty     == [records |-> <<>>, cleaned |-> 0]
InSync(r) == Len(log[r].records) = Len(history)

------------------------------------------------------------------------------
(* READING. Offsets begin at 1. The record at offset i of s is s[i]: a plain
   "value", a "tombstone", a "transactional" value, a marker, or a "gap" where the
   cleaner has removed one. A transactional value belongs to the next marker in s. *)
Markers == {"commit", "abort"}

Outcome(s, i) ==
    LET later == {j \in i + 1 .. Len(s) : s[j] \in Markers}
    IN IF later = {} THEN "open" ELSE s[Min(later)]

Having(s, outcome) == {i \in DOMAIN s : s[i] = "transactional" /\ Outcome(s, i) = outcome}

(* A reader of committed records stops before the first open transaction. *)
Stable(s) == Min(Having(s, "open") \cup {Len(s) + 1}) - 1

Readable(s) == {i \in 1 .. Stable(s) : s[i] \in {"value", "tombstone"}} \cup Having(s, "commit")

(* The offset of the value with which such a reader ends, or 0 if it has none. *)
Final(s) ==
    LET i == Max(Readable(s) \cup {0})
    IN IF i = 0 \/ s[i] = "tombstone" THEN 0 ELSE i

------------------------------------------------------------------------------
(* THE RULE. Each operator is a condition that a model of MCCompaction breaks. *)

(* A tombstone or a marker expires only at or below the limit. *)
MayExpire(i) == i <= limit

(* The limit waits for every member that leader l knows, present or not. *)
Awaited(l) == DOMAIN reports[l]

(* A replica reports how far it has cleaned, not copied, and only what is durable. *)
Reported(r) == disk[r].cleaned

(* A pass makes a committed value plain, so that no copy of it needs the marker. *)
Committed == "value"

(* An added replica counts from before it copies a record, as having cleaned nothing. *)
FirstReport == 0

(* So does a replica that has lost its log, whatever it had reported. *)
ReportAfterLoss(r) == 0

(* Only the current leader has reports, because a former one misses both events. *)
AfterDeposal(l) == <<>>

------------------------------------------------------------------------------
(* THE REPLICAS. *)
NoReports(members) == [r \in members |-> 0]

Init ==
    /\ history = <<>>
    /\ log = [r \in Replicas |-> Empty] /\ disk = log
    /\ leader = 1
    /\ reports = [r \in Replicas |-> IF r = 1 THEN NoReports(Founders) ELSE <<>>]
    /\ limit = 0 /\ faults = 0

MayFail(fault) == fault \in Faults /\ faults < MaxFaults

(* Replica r appends a record, and fsyncs it. *)
Store(r, kind) ==
    /\ log' = [log EXCEPT ![r].records = Append(@, kind)]
    /\ disk' = [disk EXCEPT ![r].records = Append(@, kind)]

(* The cleaner replaces the log of r without fsync. If no restart can follow, the
   disk keeps up, which only saves states. *)
Rewrite(r, new) ==
    /\ log' = [log EXCEPT ![r] = new]
    /\ disk' = IF MayFail("Restart") THEN disk ELSE [disk EXCEPT ![r] = new]
    /\ UNCHANGED <<history, leader, reports, limit, faults>>

(* The producer writes to the leader. Only an open transaction gets a marker. *)
Produce(kind) ==
    /\ Len(history) < MaxRecords
    /\ kind \in Markers => Having(history, "open") # {}
    /\ history' = Append(history, kind) /\ Store(leader, kind)
    /\ UNCHANGED <<leader, reports, limit, faults>>

(* A follower copies what the leader now has at the follower's next offset. *)
Copy(r) ==
    /\ r \in Members /\ ~InSync(r)
    /\ Store(r, log[leader].records[Len(log[r].records) + 1])
    /\ UNCHANGED <<history, leader, reports, limit, faults>>

(* The records of s through offset n that replace the earlier ones of their key. *)
Replacing(s, n) == {i \in Readable(s) : i <= n}

(* A pass through offset n removes aborted values, and the records that a later one
   replaces. It stops before an open transaction. *)
Clean(r, n) ==
    LET s == log[r].records
        Kept(i) == IF i > n \/ s[i] \in Markers THEN s[i]
                   ELSE IF i \in Having(s, "abort") \/ \E j \in Replacing(s, n) : j > i THEN "gap"
                   ELSE IF s[i] = "transactional" THEN Committed
                   ELSE s[i]
    IN /\ n > log[r].cleaned /\ n <= Stable(s)
       /\ Rewrite(r, [records |-> [i \in DOMAIN s |-> Kept(i)], cleaned |-> n])

(* A later pass removes the tombstone or the marker at offset i. A marker stays
   while a value of its transaction does. *)
Expire(r, i) ==
    LET s == log[r].records
        Needed == \E j \in 1 .. i - 1 : s[j] = "transactional" /\ \A k \in j .. i - 1 : s[k] \notin Markers
    IN /\ i <= log[r].cleaned /\ MayExpire(i)
       /\ s[i] = "tombstone" \/ (s[i] \in Markers /\ ~Needed)
       /\ Rewrite(r, [log[r] EXCEPT !.records[i] = "gap"])

Sync(r) ==
    /\ disk' = [disk EXCEPT ![r] = log[r]]
    /\ UNCHANGED <<history, log, leader, reports, limit, faults>>

(* Leader l asks member r, which may be l itself, and raises the limit to the lowest
   report. Every replica learns the limit at once here. One that learns it later,
   or forgets it, only removes less. *)
Poll(l, r) ==
    /\ r \in DOMAIN reports[l]
    /\ reports' = [reports EXCEPT ![l][r] = Reported(r)]
    /\ limit' = Max({limit, Min({reports'[l][m] : m \in Awaited(l)})})
    /\ UNCHANGED <<history, log, disk, leader, faults>>

------------------------------------------------------------------------------
(* FAULTS. *)
Fail(fault) == MayFail(fault) /\ faults' = faults + 1 /\ UNCHANGED <<history, limit>>

(* A member that has reached the end of the log becomes the leader. *)
Elect(r) ==
    /\ Fail("Elect") /\ r \in Members \ {leader} /\ InSync(r)
    /\ leader' = r
    /\ reports' = [reports EXCEPT ![leader] = AfterDeposal(leader), ![r] = NoReports(Members)]
    /\ UNCHANGED <<log, disk>>

(* A replica loses the passes that it had not fsynced, and any reports to it. *)
Restart(r) ==
    /\ Fail("Restart") /\ r \in Members
    /\ log' = [log EXCEPT ![r] = disk[r]]
    /\ reports' = [reports EXCEPT ![r] = NoReports(DOMAIN @)]
    /\ UNCHANGED <<disk, leader>>

(* A follower loses its log, and copies it again from the first offset. *)
LoseLog(r) ==
    /\ Fail("LoseLog") /\ r \in Members \ {leader}
    /\ log' = [log EXCEPT ![r] = Empty] /\ disk' = [disk EXCEPT ![r] = Empty]
    /\ reports' = [reports EXCEPT ![leader][r] = ReportAfterLoss(r), ![r] = <<>>]
    /\ UNCHANGED leader

(* The leader adds an empty replica. *)
Add(r) ==
    /\ Fail("Add") /\ r \notin Members
    /\ reports' = [reports EXCEPT ![leader] =
                      [m \in Members \cup {r} |-> IF m = r THEN FirstReport ELSE @[m]]]
    /\ UNCHANGED <<log, disk, leader>>

Work(r) ==
    \/ Copy(r) \/ Sync(r)
    \/ \E i \in 1 .. MaxRecords : Clean(r, i) \/ Expire(r, i)
    \/ \E l \in Replicas : Poll(l, r)

Next ==
    \/ \E kind \in Kinds : Produce(kind)
    \/ \E r \in Replicas : Work(r) \/ Elect(r) \/ Restart(r) \/ LoseLog(r) \/ Add(r)

Spec == Init /\ [][Next]_vars

(* The replicas that keep working. *)
Present == Replicas

FairSpec == Spec /\ \A r \in Present : WF_vars(Work(r))

------------------------------------------------------------------------------
(* THE GUARANTEES. They concern each replica that may lead, or serve a reader. *)
Current == {r \in Members : InSync(r)}

(* A deleted key has no value on any replica. *)
NoResurrectedKey == \A r \in Current : Final(history) = 0 => Final(log[r].records) = 0

(* A key that is not deleted has its last committed value on every replica. *)
NoLostKey == \A r \in Current : Final(history) # 0 => Final(log[r].records) = Final(history)

(* No replica serves an aborted value as committed. *)
NoAbortedRead == \A r \in Current : \A i \in Having(history, "abort") : i \notin Readable(log[r].records)

(* No replica takes a committed value for an aborted one. *)
NoHiddenCommit == \A r \in Current : \A i \in Having(history, "commit") : i \notin Having(log[r].records, "abort")

(* Only a transaction that is open holds up a reader. *)
NoStuckReader == \A r \in Current : Stable(log[r].records) = Stable(history)

(* In the end, every tombstone and marker before an open transaction is removed. *)
MarkersExpire ==
    <>[](\A r \in Current : \A i \in 1 .. Stable(history) : log[r].records[i] \notin Markers \cup {"tombstone"})

(* Every variable has a value of its type. *)
TypeOK ==
    /\ history \in Seq(Kinds) /\ leader \in Current
    /\ \A r \in Replicas : \A l \in {log[r], disk[r]} :
        /\ l.records \in Seq(Kinds \cup {"value", "gap"})
        /\ l.cleaned \in 0 .. Len(l.records)
    /\ limit \in 0 .. Len(history)

\* The words in which a counterexample reports these expressions.
\* STEP Produce  the producer writes a record: {kind}
\* STEP Copy     replica {r} copies an offset from the leader
\* STEP Clean    replica {r} cleans its log through offset {n}
\* STEP Expire   replica {r} removes the expired record at offset {i}
\* STEP Sync     replica {r} fsyncs its cleaned log
\* STEP Poll     replica {r} reports to replica {l}
\* STEP Elect    replica {r} becomes the leader
\* STEP Restart  replica {r} restarts
\* STEP LoseLog  replica {r} loses its log
\* STEP Add      replica {r} is added
\* STATE history         -
\* STATE disk            -
\* STATE faults          -
\* STATE log[r].records  log of replica {r}
\* STATE log[r].cleaned  replica {r} has cleaned through
\* STATE reports[l][r]   report of replica {r} to replica {l}
\* HARM NoResurrectedKey: Final(log[r].records) = 0  the key is deleted, but replica {r} serves its value of offset {Final(log[r].records)}
\* HARM NoLostKey: Final(log[r].records) = Final(history)  the key's value is that of offset {Final(history)}, but a reader of replica {r} does not end with it
\* HARM NoAbortedRead: i \notin Readable(log[r].records)  replica {r} serves the aborted value of offset {i} as committed
\* HARM NoHiddenCommit: i \notin Having(log[r].records, "abort")  replica {r} hides the committed value of offset {i} as aborted
\* HARM MarkersExpire: log[r].records[i] \notin Markers \cup {"tombstone"}  replica {r} never removes the record at offset {i}
\* HARM NoStuckReader: Stable(log[r].records) = Stable(history)  a reader of replica {r} waits for a transaction that has ended
==============================================================================
