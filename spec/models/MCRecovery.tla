------------------------------ MODULE MCRecovery ------------------------------
(* Bounds for Recovery. Liveness checks allow neither symmetry nor a view, so
   faults hit only the replicas in Struck; the other cases differ only in names. *)
EXTENDS Recovery, MCRecoveryDefects

CONSTANTS MaxTerm, MaxFaults, Struck, Replicated, r1, r2, r3

MayStrike(r) == ghost_losses < MaxFaults /\ r \in Struck

(* Elections happen at any time up to MaxTerm, and later whenever there is no
   leader. *)
MCMayElect == NobodyLeads \/ term < MaxTerm

MCPersisted(o) == o.v \notin Replicated \cup {Empty}
=============================================================================
