------------------------------- MODULE Recovery -------------------------------
(* Liveness of AgreedLog once faults have stopped. If a quorum of trusted
   members runs, or all members run and a majority still has its disks, then
   every request commits, purges included, and every running member receives it.

   A client retries each value until it commits. A purge is one such value,
   which the leader retries. MCLiveness and the local models show that a replica
   then applies a committed purge, whatever crashes occur. *)
EXTENDS AgreedLog

CONSTANT Empty   \* the entry with which a leader starts its term

Asked == Values \ {Empty}

InLog(v)    == \E n \in 1 .. Len(log) : log[n].v = v
AgreedOn(v) == \E n \in 1 .. commit : log[n].v = v

(* A leader can commit the ops of earlier terms only through an entry of its own
   term. *)
NeedsEntry == commit < Len(log) /\ log[Len(log)].t < term

(* A model replaces this operator to bound its state space. *)
MayAsk(v) == TRUE

WantsEntry(v) == IF v # Empty THEN MayAsk(v) /\ ~InLog(v) ELSE NeedsEntry

(* Nobody leads: an election is due. *)
NobodyLeads == \A r \in Replicas : ~Leads(r)

Fair ==
    /\ \A r \in Replicas : WF_vars(Receive(r)) /\ WF_vars(SyncJournal(r)) /\ WF_vars(Rejoin(r))
    /\ WF_vars(\E r \in Replicas, v \in Values : ProposeAt(r, v))
    /\ WF_vars(\E Q \in Quorums : CommitBy(Q, commit + 1))
    /\ WF_vars(\E r \in Replicas, Q \in Quorums : Elect(r, Q))
    /\ WF_vars(\E r \in Replicas : NewIncarnation(journal[r]))

FairSpec == AgreedSpec /\ Fair

(* Faults have stopped, and have left enough members. *)
EnoughRun == <>[](Live \in Quorums) \/ <>[](down = {} /\ Showing \in Quorums)

(* After faults stop, every member that runs is trusted and up to date. *)
UpToDate(r) == r \in Trusted /\ Held(r) = Len(log) /\ commit = Len(log)
NoStuckReplica == EnoughRun => <>[](\A r \in Replicas \ down : UpToDate(r))

(* Every request commits, and every running member receives it. *)
PurgeEventuallyApplied ==
    EnoughRun => <>[](\A v \in Asked : AgreedOn(v) /\ \A r \in Replicas \ down : Held(r) = Len(log))
=============================================================================
