--------------------- MODULE TraceOrderedGroupTransfer ----------------------
(* The steps of TraceOrderedGroup in which a snapshot is offered, downloaded,
   installed or copied. *)
EXTENDS TraceOrderedGroupEvents

(* The last op that sender s knows to be committed. An offer must report the
   sender's applied op as its commit index, or 0 if it seeds a new incarnation.
   Any other value gives commit + 1, so that the offer is rejected. *)
TraceKnown(s) ==
    CASE ~(cursor <= Len(Events) /\ E.a = "OfferTransfer") -> rep[s].applied    \* for Enabled
      [] E.l = 0 /\ incarnation > 1 -> 0
      [] E.l = rep[s].applied -> E.l
      [] OTHER -> commit + 1

(* Snapshot x has the generation and boundary that the event reports. *)
SnapshotMatches(x) == x.f.gen = E.g /\ E.b = IF E.g = 0 THEN 0 ELSE x.f.boundary

(* A replica may offer the same snapshot to several peers. A joining replica
   that has not been leader may offer one only to seed a new incarnation, with
   E.l = 0. Any replica may do that, because a checkpoint holds only committed
   ops. *)
TakeOfferTransfer ==
    /\ IsEvent("OfferTransfer")
    /\ rep[E.r].up
    /\ E.l > 0 => E.r \notin joining \/ E.r \in leaders
    /\ IF pin[E.r].n = E.op THEN UNCHANGED <<vars, pin, counts>> ELSE OfferTransfer(E.r, E.op)
    /\ SnapshotMatches(pin'[E.r])
    /\ StateMatches
    /\ offers' = offers \cup {pin'[E.r]}
    /\ UNCHANGED <<dropped, known, pull, stateCache>>
    /\ UnchangedTermAndGroup

(* Performs StageManifest and every StageChunk in one step, and drops any
   earlier download. The snapshot may come from any replica's offer, because all
   snapshots of one op are equal. *)
TakeStageManifest ==
    /\ IsEvent("StageManifest")
    /\ rep[E.r].up
    /\ E.op > E.l
    /\ \E x \in offers : x.n = E.op
    /\ LET x == CHOOSE y \in offers : y.n = E.op
       IN /\ Newer(E.r, x)
          /\ SnapshotMatches(x)
          /\ pull' = [pull EXCEPT ![E.r] = [i |-> x.i, n |-> x.n, got |-> 2, f |-> x.f]]
    /\ UNCHANGED <<vars, dropped, known, pin, counts, offers, stateCache>>
    /\ UnchangedTermAndGroup

TakeCommitInstall ==
    /\ IsEvent("CommitInstall")
    /\ E.op > E.l
    /\ CommitInstall(E.r, E.op)
    /\ StateAndGenMatch
    /\ UNCHANGED <<offers, stateCache>>
    /\ UnchangedTermAndGroup

TakeDropTransfer ==
    /\ IsEvent("DropTransfer")
    /\ DropTransfer(E.r)
    /\ UNCHANGED <<offers, stateCache>>
    /\ UnchangedTermAndGroup

(* A replica of a new incarnation may start from a copied snapshot. *)
TakeCopyState ==
    /\ IsEvent("CopyState")
    /\ incarnation > 1
    /\ rep[E.r] = [TraceNewborn EXCEPT !.up = FALSE]
    /\ E.op <= commit
    /\ rep' = [rep EXCEPT ![E.r] = [StateAfter(@, TraceFirst + 1, E.op) EXCEPT !.up = FALSE]]
    /\ StateAndGenMatch
    /\ UNCHANGED <<log, commit, intent, last, ghosts>>
    /\ TrackApplied
    /\ UnchangedTermAndGroup
=============================================================================
