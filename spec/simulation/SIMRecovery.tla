----------------------------- MODULE SIMRecovery -----------------------------
(* The properties of Recovery, for behaviours that can be replayed; see
   SIMAgreedLog. A step may have to wait for others here, so fairness is strong. *)
EXTENDS SIMAgreedLog, Recovery, MCRecoveryDefects

CONSTANTS MaxFaults, Struck, Replicated

MayStrike(r) == ghost_losses < MaxFaults /\ r \in Struck

(* An election is due whenever there is no leader. *)
SimMayElect == leader = {} \/ term < MaxTerm

(* A leader always starts its term with an empty op. *)
SimOwed     == ~NoFirstEntry /\ leader # {} /\ Len(log) < floor
SimWants(v) == IF v = Empty THEN Owed ELSE WantsEntry(v)

Does(actions) == SimNext /\ last'.a \in actions

Fairly ==
    /\ \A a \in {"Receive", "SyncJournal", "ProposeAt", "CommitBy", "Rejoin", "Elect", "NewIncarnation"} : SF_<<vars, sim>>(Does({a}))

(* For models with a defect: the behaviours that start with a request. *)
LedLively == last'.a \in {"LosePower", "ReplaceDisk", "Stop"} => log # <<>>
=============================================================================
