-------------------------- MODULE MCAgreedLogDefects --------------------------
(* The defects of AgreedLog. MCDefects describes how they are switched on. *)
EXTENDS AgreedLog, MCDefects

CONSTANTS
    AckBeforeSync,
    AckCarried,
    AnyoneLeads,
    SuspectVotes,
    SuspectAcks,
    CommitClamped

(* Switches, which a configuration may leave out. *)
SuspectsUnheard == FALSE
FewShown        == FALSE

(* The wrong version of Early for the next two switches. *)
TooEarly(n) == ~Persisted(log[n]) \/ AckBeforeSync \/ log[n].t < term

(* DEFECT AckBeforeSync: a journaled op is acknowledged before its fsync. *)
ASSUME IsSwitch(AckBeforeSync, "AckBeforeSync")
AckBeforeSync_Early(n) == TooEarly(n)

(* DEFECT AckCarried: an op of an earlier term is acknowledged before its
   fsync. *)
ASSUME IsSwitch(AckCarried, "AckCarried")
AckCarried_Early(n) == TooEarly(n)

(* DEFECT AnyoneLeads: voters do not compare journals. *)
ASSUME IsSwitch(AnyoneLeads, "AnyoneLeads")
AnyoneLeads_Outranks(r, Q) == TRUE

(* DEFECT SuspectVotes: a suspect replica votes under its old identity. *)
ASSUME IsSwitch(SuspectVotes, "SuspectVotes")
SuspectVotes_AllTrusted(Q) == TRUE

(* DEFECT SuspectAcks: the acknowledgements of a suspect replica still count.
   `suspect` records how many it had sent. *)
ASSUME IsSwitch(SuspectAcks, "SuspectAcks")
SuspectAcks_Suspected(r)      == [suspect EXCEPT ![r] = Acked(r)]
SuspectAcks_AckedBySuspect(r) == Least(suspect[r], Len(log))

(* DEFECT CommitClamped: after a power loss the replica stays trusted with what
   it has left. *)
ASSUME IsSwitch(CommitClamped, "CommitClamped")
CommitClamped_DoubtsAcks == FALSE

(* DEFECT SuspectsUnheard: the journals of suspect replicas are ignored, so no
   incarnation starts. *)
ASSUME IsSwitch(SuspectsUnheard, "SuspectsUnheard")
SuspectsUnheard_QuorumLost == FALSE

(* DEFECT FewShown: an incarnation starts although a majority of the disks is
   lost. *)
ASSUME IsSwitch(FewShown, "FewShown")
FewShown_EnoughDisks == TRUE
=============================================================================
