------------------------------ MODULE Agreement ------------------------------
(* All that a purge needs from consensus: one log whose first `commit` ops never
   change. A change of leader may drop any suffix of the rest; a dropped op may
   be proposed again, under another number. A new incarnation may also lack
   committed ops, unless their durability policy is `persisted`. AgreedLog shows
   that a quorum provides this. *)
EXTENDS Integers, Sequences

VARIABLES log, commit

agreement == <<log, commit>>

AgreementInit ==
    /\ log = <<>>
    /\ commit = 0

(* The ops that are proposed but not committed. *)
Outstanding == {log[n] : n \in commit + 1 .. Len(log)}

AddProposal(o) ==
    /\ log' = Append(log, o)
    /\ UNCHANGED commit

CommitNext(n, o) ==
    /\ n = commit + 1
    /\ n <= Len(log)
    /\ log[n] = o
    /\ commit' = n
    /\ UNCHANGED log

(* The new leader holds the first `kept` uncommitted ops. *)
ChangeLeader(kept) ==
    /\ kept \in 0 .. Len(log) - commit
    /\ log' = SubSeq(log, 1, commit + kept)
    /\ UNCHANGED commit

(* Whether op o is fsynced before it is acknowledged. A model may replace this. *)
Persisted(o) == TRUE

(* A client may be told the outcome of op n once it is committed, under either
   policy. No replica need have applied it, because reads wait for that. *)
MayAcknowledge(n) == n \in 1 .. commit

(* The last committed op that is persisted. It and all earlier ops survive any
   power loss. *)
Floor ==
    LET kept == {n \in 1 .. commit : Persisted(log[n])}
    IN IF kept = {} THEN 0 ELSE CHOOSE n \in kept : \A m \in kept : m <= n

(* A new incarnation starts with the first n ops, followed by `rest`: further
   ops of one replica's journal, which another leader may have dropped. All of
   them count as committed. *)
ContinueFrom(n, rest) ==
    /\ n \in Floor .. Len(log)
    /\ log' = SubSeq(log, 1, n) \o rest
    /\ commit' = Len(log')

(* A change of leader that also brings back proposals which an earlier one
   dropped. *)
Replace ==
    /\ commit <= Len(log')
    /\ SubSeq(log', 1, commit) = SubSeq(log, 1, commit)
    /\ UNCHANGED commit

AgreementNext ==
    \/ Len(log') > Len(log) /\ AddProposal(log'[Len(log')])
    \/ commit < Len(log) /\ CommitNext(commit + 1, log[commit + 1])
    \/ \E kept \in 0 .. Len(log) - commit : ChangeLeader(kept)

AgreementSpec == AgreementInit /\ [][AgreementNext]_agreement
=============================================================================
