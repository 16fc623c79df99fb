------------------------ MODULE TraceOrderedGroupOps ------------------------
(* The steps of TraceOrderedGroup that concern one op: its fsyncs, its commit, its
   effect on each replica, and its reply. Reads are answered here too. *)
EXTENDS TraceOrderedGroupEvents

(* Op o is the request that Commit event e reports, or has no effect. In that case
   AppliesAsDecided checks that it must have none. *)
RequestMatches(e, o) ==
    CASE e.k = "append"  -> o.k = "other" \/ o = AppendOp(NoSession, e.n)
      [] e.k = "store"   -> o.k = "other" \/ o = StoreOp(e.key, -1, e.o)
      [] e.k = "delete"  -> o.k = "other" \/ o = DeleteOp(e.key)
      [] e.k = "advance" -> o.k = "other" \/ (o.k = "advance" /\ (e.o = -1 \/ o.o = e.o))
      [] e.k = "purge"   -> o = PurgeOp(e.g) \/ o = SettleOp(e.g)
      [] e.k = "other"   -> o.k = "other" \/ o.k = "store"   \* an auto-commit poll

TakeJournalSync ==
    /\ IsEvent("JournalSync")
    /\ rep[E.r].up
    /\ UNCHANGED vars
    /\ UnchangedTermAndGroup
    /\ UnchangedTransfer

TakeSkip ==
    /\ IsEvent("Skip")
    /\ rep[E.r].up
    /\ E.op > rep[E.r].applied
    /\ ~LacksFsyncs
    /\ Cardinality(gaps') < MajorityOf(Cardinality(Replicas))
    /\ UNCHANGED vars
    /\ StateAndGenMatch
    /\ UnchangedTermAndGroup
    /\ UnchangedTransfer

TakeCommit ==
    /\ IsEvent("Commit")
    /\ Op(E.op).k # "none"
    /\ RequestMatches(E, Op(E.op))
    /\ IF E.u = 1 THEN UNCHANGED <<vars, term>>
       ELSE /\ Commit(E.op, Op(E.op))
            /\ ~LacksFsyncs
            /\ CommitInTerm(E, TracePolicies[piece].elects)
    /\ StateMatches
    /\ E.k # "purge" => rep'[E.r].gen = E.g    \* for a purge, g is the requested generation
    /\ UnchangedGroup
    /\ UnchangedTransfer

TakeMaterialize ==
    /\ IsEvent("Materialize")
    /\ Materialize(E.r, E.op, Op(E.op))
    /\ EffectMatches(E, EffectOf(rep[E.r], Op(E.op)))
    /\ AppliesAsDecided
    /\ StateAndGenMatch
    /\ UnchangedTermAndGroup
    /\ TrackApplied

TakeMaterializeFails ==
    /\ IsEvent("MaterializeFails")
    /\ CanFailToApply(E, rep[E.r], commit)
    /\ UNCHANGED vars
    /\ StateAndGenMatch
    /\ UnchangedTermAndGroup /\ UnchangedTransfer

TakePurgeComplete ==
    /\ IsEvent("PurgeComplete")
    /\ PurgeComplete(E.r, E.op, E.g)
    /\ AppliesAsDecided
    /\ StateAndGenMatch
    /\ UnchangedTermAndGroup
    /\ TrackApplied

(* A purge whose precondition fails is also reported as PurgeDuplicate; see
   TraceOrdered. *)
TakePurgeDuplicate ==
    /\ IsEvent("PurgeDuplicate")
    /\ IF E.q <= rep[E.r].settled THEN PurgeDuplicate(E.r, E.op, E.q)
       ELSE E.g = E.q /\ Op(E.op).k = "settle" /\ Materialize(E.r, E.op, SettleOp(E.q))
    /\ AppliesAsDecided
    /\ StateMatches
    /\ UnchangedTermAndGroup
    /\ TrackApplied

(* So does a replica that begins a purge in place. *)
TakePurgeBegin ==
    /\ IsEvent("PurgeBegin")
    /\ PurgeBegin(E.r, E.op, E.g)
    /\ AppliesAsDecided
    /\ UnchangedTermAndGroup
    /\ LoseOffer

(* Ops can commit while a read is in progress, so a reply is compared with its
   replica's state. The history checker verifies the order that clients saw. *)
TakeAnswer ==
    /\ IsEvent("Answer")
    /\ rep[E.r].up
    /\ HasLed(E, TracePolicies[piece].elects)
    /\ UNCHANGED vars
    /\ StateAndGenMatch
    /\ ValidReply(E, TracePolicies[piece].absent,
                  IF E.k = "get-bookmark" THEN rep[E.r].bm[E.key].o ELSE -1)
    /\ UnchangedTermAndGroup
    /\ UnchangedTransfer

(* With --purge-ack accepted or mixed, the metadata plane promises a purge once it has
   committed the intent. Traces omit that plane, so a promise may come at any time.
   "= TRUE" keeps TLC from taking each disjunct of the rule as a step of its own. *)
TakeReply ==
    /\ IsEvent("Reply")
    /\ IF E.k = "accepted" THEN TracePolicies[piece].accepts
       ELSE MayAcknowledge(E.op) /\ ReplyIsDecided(E, AskedOps, DecidedOps, commit) = TRUE
    /\ UNCHANGED vars
    /\ UnchangedTermAndGroup
    /\ UnchangedTransfer
=============================================================================
