------------------------------ MODULE MCEveryOp -----------------------------
(* The ops and reads of the MCRandom modules: every kind, for each consumer and
   session. Some of them are refused, and a session's append may be repeated. *)
EXTENDS Committed, MCWeights

SomeGenerations == 1 .. 4

MessageOps ==
    {AppendOp(NoSession, n) : n \in 1 .. 3} \cup {AppendOp(s, 2) : s \in Sessions}
    \cup {AdvanceOp(o) : o \in {-1, 1, 3}}

BookmarkOps ==
    UNION {{StoreOp(k, -1, 0), StoreOp(k, -1, 2), StoreOp(k, 0, 1), StoreOp(k, 1, 0),
            CommitOp(k, 1), CommitOp(k, 2), DeleteOp(k)} : k \in Keys}

(* In `advance` and `reset-record`, a purge has no op of its own. *)
OpsWithoutPurges == MessageOps \cup BookmarkOps \cup {OtherOp}

(* In a group, Reconcile proposes the purges that succeed. *)
OpsWithRefusals == OpsWithoutPurges \cup {SettleOp(g) : g \in SomeGenerations}

EveryOp == OpsWithRefusals \cup {PurgeOp(g) : g \in SomeGenerations}

EveryRead ==
    {[f |-> "poll", key |-> k, strategy |-> "next", max |-> 3, reset |-> "error", auto |-> "no"] : k \in Keys}
    \cup {[f |-> "get", key |-> k] : k \in Keys}
    \cup {[f |-> "list", which |-> which, t |-> 0] : which \in {"earliest", "latest"}}

(* What clients may have sent if the log has at most `most` ops. *)
EveryRequest(most) == EveryRead \cup {RequestOf(n, o) : n \in 1 .. most, o \in EveryOp \ {OtherOp}}

(* To list every op, read and outcome of a fault would take most of TLC's time. Each
   step therefore has a shortlist: one op besides the purges, and only sometimes a
   read, the crashes or a new incarnation. Their weights make up for that. *)
ShortlistRegister == 16

OpsByKind(ops) == [kind \in {o.k : o \in ops} \ {"purge"} |-> {o \in ops : o.k = kind}]

DrawShortlist(byKind) ==
    \E kind \in DrawKind(DOMAIN byKind), n \in {RandomElement(1 .. 16)} :
        TLCSet(ShortlistRegister,
               [ops    |-> {RandomElement(byKind[kind])},
                reads  |-> IF n \in 1 .. 2 THEN {RandomElement(EveryRead)} ELSE {},
                faults |-> IF n \in 3 .. 6 THEN {"crash"} ELSE IF n = 7 THEN {"incarnation"} ELSE {}])

ShortlistWeightOf(name) ==
    CASE name \in {"ProcessCrash", "PowerLoss", "SyncFails"} -> 6 * UsualWeightOf(name)
      [] name = "Answer"         -> 8 * UsualWeightOf(name)
      [] name = "NewIncarnation" -> 30 * UsualWeightOf(name)
      [] OTHER                   -> UsualWeightOf(name)

(* A group's cleanup in place takes time, so that a crash or an election can interrupt it. *)
SlowCleanupWeightOf(name) == IF name = "PurgeComplete" THEN 20 ELSE ShortlistWeightOf(name)

Shortlisted(part, x) == IF Retracing(x) \/ Scripted(part, x) THEN TRUE ELSE x \in TLCGet(ShortlistRegister)[part]

ShortlistedOp(o)   == o.k # "purge" => Shortlisted("ops", o)
ShortlistedRead(q) == Shortlisted("reads", q)

(* Op o is worth proposing in the contract's state c. A purge skips at most one
   generation. A store's generation stands for a position of the first incarnation. *)
Plausible(o, c) ==
    CASE o.k \in {"purge", "settle"} -> o.g > c.settled + 2 => Scripted("ops", o)
      [] o.k = "store"               -> o.g = -1 \/ c.inc = 1
      [] OTHER                       -> TRUE

(* The sessions in some order. *)
AllSessions == CHOOSE q \in [1 .. Cardinality(Sessions) -> Sessions] : {q[i] : i \in DOMAIN q} = Sessions

(* An incarnation may lack any op since the start of its predecessor. *)
OnlyBeginPersisted(o) == o.k = "begin"

(* The uncommitted ops that a new incarnation may inherit. *)
InheritedOps == {<<>>, <<AppendOp(NoSession, 1)>>, <<AdvanceOp(-1)>>}
=============================================================================
