----------------------------- MODULE MCAgreedLog -----------------------------
(* Bounds for AgreedLog. *)
EXTENDS AgreedLog, MCAgreedLogDefects, TLC

CONSTANTS MaxLog, MaxTerm, MaxLosses, MaxReplaced, MaxInc, r1, r2, r3

MCMayAdd(v)     == Len(log) < MaxLog
MCMayElect      == term < MaxTerm
MCMayLose(r)    == ghost_losses < MaxLosses
MCMayReplace(r) == ghost_losses < MaxReplaced
MCMayBegin      == inc < MaxInc

(* The value of an op names its durability policy. *)
MCPersisted(o) == o.v = "persisted"

Symmetric == Permutations(Replicas)
=============================================================================
