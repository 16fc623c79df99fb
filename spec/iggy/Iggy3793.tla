-------------------------------- MODULE Iggy3793 --------------------------------
(* Primary with the client's reply, which the proposal in Iggy's issue 3793 sends
   when the metadata plane has committed the purge. The primary learns of the purge
   from its own copy of the metadata, which may lag, and then proposes it. A crash loses
   no committed op here; Iggy4130Group has replicas whose journals are in memory.

   Each step is a step of Primary, or leaves its variables unchanged. A
   configuration selects `Proposed <- WithAnswered`, and may replace the operator
   marked RULE. docs/findings/iggy-3793.md has the results. *)
EXTENDS MCPrimary

VARIABLES
    learned,   \* the generation in the primary's copy of the metadata
    answered   \* the generation of the last purge whose client has its reply

replies == <<learned, answered>>

(* RULE: the purge is answered once the metadata plane has committed it. *)
MayReply == TRUE

PurgeUpTo(op) == \E n \in 1 .. op : log[n] = PurgeOp(intent)

(* The fix, for MayReply. *)
AfterCommit == PurgeUpTo(commit)

(* Two changes that are not enough, for MayReply and Holding. *)
AfterProposal      == PurgeUpTo(Len(log))
HoldingOnceLearned == proposed # 0 \/ \E r \in primary : rep[r].gen < learned

(* Each write records the last purge that was answered before it was sent. *)
WithAnswered(o) == {o @@ [afterPurge |-> answered]}

LearnOfPurge ==
    /\ learned < intent /\ learned' = intent
    /\ last' = [a |-> "LearnOfPurge"]
    /\ UNCHANGED <<store, ghosts, roles, answered>>

AnswerPurge ==
    /\ answered < intent /\ MayReply /\ answered' = intent
    /\ last' = [a |-> "AnswerPurge"]
    /\ UNCHANGED <<store, ghosts, roles, learned>>

PrimaryStep ==
    /\ PrimaryNext
    /\ last'.a = "Reconcile" => learned = intent
    /\ UNCHANGED replies

ProposalInit == PrimaryInit /\ learned = 0 /\ answered = 0
ProposalNext == PrimaryStep \/ LearnOfPurge \/ AnswerPurge
ProposalSpec == ProposalInit /\ [][ProposalNext]_<<everything, replies>>

ProposalView == <<PrimaryView, replies>>

Messages(r) == {rep[r].segs[i].op : i \in DOMAIN rep[r].segs}

(* The appends that replica r has applied, and that were sent after the reply to its last purge. *)
SentAfterReply(r) == {n \in 1 .. rep[r].applied : log[n].k = "append" /\ log[n].afterPurge >= rep[r].gen}

(* An append that is sent after a purge's reply survives that purge. *)
AppendAfterReplySurvives == \A r \in Replicas : ~Cleaning(r) => \A n \in SentAfterReply(r) : n \in Messages(r)

(* A new leader has yet to apply the purge, and has accepted an append that was sent
   after the reply. The fixed model violates this witness. *)
NeverAppendsAfterReply == \A r \in primary : \A n \in {i \in ghost_inherited + 1 .. Len(log) : log[i].k = "append"} :
    ~(ghost_inherited > 0 /\ rep[r].gen < log[n].afterPurge)

\* The words in which a counterexample reports the steps and the harm.
\* STEP LearnOfPurge  the leader learns of the purge from the metadata plane
\* STEP AnswerPurge   the client gets the reply to its purge
\* HARM AppendAfterReplySurvives: n \in Messages(r)  m{n} was sent after the purge's reply and committed, but replica {r} has lost it
\* HARM NeverAppendsAfterReply: ~(ghost_inherited > 0)  replica {r} has become the leader
\* HARM NeverAppendsAfterReply: ~(rep[r].gen < log[n].afterPurge)  it has yet to purge, and has accepted m{n}, which was sent after the purge's reply
=================================================================================
