------------------------------- MODULE MCPrimary -------------------------------
(* Bounds for the rules of the primary. Liveness checks allow neither symmetry nor a
   view. *)
EXTENDS Primary, MCOrderedGroup

CONSTANT MaxElections   \* besides those that replace a stopped primary

MCMayDepose == ghost_elections < MaxElections

(* The backups are alike, so r3 need not lead. *)
FirstTwo(r) == r \in {r1, r2}

(* MaxOps bounds only the clients' writes, so that the log has room for each purge. *)
MayWrite(o) == o.k = "purge" \/ Cardinality({n \in DOMAIN log : log[n].k # "purge"}) < MaxOps

(* The requests of such a log, in which a purge may occur twice. *)
PrimaryAsked == MCAsked \cup {RequestOf(n, o) : n \in 1 .. MaxOps + 2 * MaxIntent, o \in MCOps \cup AllOps}

Appends == {AppendOp(NoSession, 1)}

(* One message, because an offset that is fixed at the proposal also ignores other
   uncommitted auto-commits, with or without a purge. *)
OneMessage == {AppendOp(c1, 1), CommitOp(k1, 1)}

Forget(hist, n, o) == hist
ForgetLast(hist, n, o, before) == before

PrimaryView == <<View, roles>>
================================================================================
