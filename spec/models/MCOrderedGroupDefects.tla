------------------------ MODULE MCOrderedGroupDefects -------------------------
(* The defects of OrderedGroup. MCDefects describes how they are switched on. *)
EXTENDS OrderedGroup, MCDefects

(* The switches. A configuration lists only those that it sets. *)
LocalBoundary       == FALSE
DuplicatePurgeWipes == FALSE
SessionsLostAtPurge == FALSE
StaleAutoCommit     == FALSE
StaleRead           == FALSE
SettledAtProposal   == FALSE
BoundaryOutlives    == FALSE

(* DEFECT LocalBoundary: the boundary is the end of the journal, not the purge's
   op. *)
ASSUME IsSwitch(LocalBoundary, "LocalBoundary")
LocalBoundary_BoundaryOf(n) == Len(log)

(* DEFECT DuplicatePurgeWipes: a purge of a settled generation wipes again. *)
ASSUME IsSwitch(DuplicatePurgeWipes, "DuplicatePurgeWipes")
DuplicatePurgeWipes_Unsettled(r, g) == TRUE

(* DEFECT SessionsLostAtPurge: the purge clears the session table. *)
ASSUME IsSwitch(SessionsLostAtPurge, "SessionsLostAtPurge")
SessionsLostAtPurge_KeptSessions(r) == [s \in Sessions |-> NotSeen]

(* DEFECT StaleAutoCommit: the offset is computed when the op is proposed. *)
ASSUME IsSwitch(StaleAutoCommit, "StaleAutoCommit")
StaleAutoCommit_Proposed(o) ==
    IF o.k # "commit" THEN {o}
    ELSE {[o EXCEPT !.at = LET e == EffectOf(rep[r], o) IN IF e.k = "store" THEN e.o ELSE -1] :
              r \in {x \in Replicas : rep[x].applied = commit}}

(* DEFECT StaleRead: reads do not wait for what is committed. *)
ASSUME IsSwitch(StaleRead, "StaleRead")
StaleRead_MayAnswer(r) == TRUE

(* DEFECT SettledAtProposal: a proposed purge counts as settled. *)
ASSUME IsSwitch(SettledAtProposal, "SettledAtProposal")
SettledAtProposal_AfterProposing(r, g) == [rep EXCEPT ![r].settled = g]

(* DEFECT BoundaryOutlives: the old boundary is compared with the new op
   numbers. *)
ASSUME IsSwitch(BoundaryOutlives, "BoundaryOutlives")
BoundaryOutlives_Inherited(ops) ==
    LET f == Carried(Newborn, ops) IN [f EXCEPT !.boundary = @ + f.applied]
=============================================================================
