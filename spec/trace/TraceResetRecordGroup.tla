------------------------ MODULE TraceResetRecordGroup -----------------------
(* Validates all replicas of a partition against ResetRecordGroup and
   TransferResetGroup, in the same way as TraceOrderedGroup. The further event
   fields b and g are a snapshot's floor and generation.

   Replicas agree on the ops, but each has its own floor, which the trace
   reports. An op's effect, even a message's offset, may therefore differ, and
   is checked against each replica's state. TraceResetRecord checks that a floor
   is the end of the journal.

   ResetRecordGroup has only appends of one message, deletions of everything and
   one bookmark, so this module replaces Upon, which applies an op, to cover all
   ops. Only the positions of messages are tracked. A replica boots in its
   previous state, and its replay is left out of the events. A snapshot of an op
   is the sender's state after that op in its current generation, which
   pastStates records. *)
EXTENDS TransferResetGroup, TraceGroupRules, TraceJournals, TraceRequests, TraceData, TraceShortcut, TLC

VARIABLES
    piece, cursor,
    pastStates,   \* per replica, for its current generation: [n, f, list], where f is
                  \* its state at op n, and list has its state after each later op
    offers        \* the snapshots that have been offered

traceVars == <<piece, cursor, ruleVars, journalVars, pastStates, offers>>

(* The events of this piece, and the current event. *)
Events == TracePieces[piece]
E      == Events[cursor]

(* Replacements for operators of ResetRecordGroup. The event supplies the floor,
   the replica that stops and the effect of an op. *)
TraceNoBookmarks     == [k \in TraceKeys |-> -1]
TraceFloor(f)        == E.op
TraceMayStop(S)      == S = {E.r}
TraceMajority(S)     == TRUE   \* a trace does not record acknowledgements; see LacksFsyncs
TracePlaced(f, n, e) == [g |-> 0, o |-> 0, id |-> 0]

TraceUpon(f, e) ==
    CASE E.k = "append"  -> [f EXCEPT !.msgs = @ \o [j \in 1 .. e.n |-> 0]]
      [] E.k = "store"   -> [f EXCEPT !.bm[E.key] = E.o]
      [] E.k = "delete"  -> [f EXCEPT !.bm[E.key] = -1]
      [] E.k = "advance" -> [f EXCEPT !.start = E.o]
      [] E.k = "other"   -> f

(* A new entry of pastStates, which begins with state f at op n, or at the floor
   if that is higher. *)
PastStatesFrom(n, f) == [n |-> Most(n, f.floor), f |-> f, list |-> <<>>]

TraceSnapshot(r, n) ==
    LET w == pastStates[r]
        f == IF n <= w.n THEN w.f ELSE w.list[n - w.n]
    IN [n |-> n, g |-> f.gen, floor |-> f.floor, f |-> f]

TraceOfferable(r, n) == n <= rep[r].applied /\ rep[r].applied >= E.l
TraceJournalAfter(n) == Len(log)

(* TraceResetRecord checks the ops that a replica has journaled but not applied. *)
TraceNewer(r, x) == x.n > rep[r].applied /\ x.g >= rep[r].gen

FirstPartInit ==
    /\ GroupRulesInit
    /\ JournalsInit
    /\ log = TraceLogs[piece][1]
    /\ commit = TraceFirst
    /\ leader = CHOOSE r \in Replicas : TRUE
    /\ intent = 0
    /\ rep = [r \in Replicas |->
                [Blank EXCEPT !.up = FALSE, !.held = Len(log), !.applied = TraceFirst,
                              !.gen = TraceStarts[piece][r].g, !.floor = TraceStarts[piece][r].floor]]
    /\ progress = TraceNoBookmarks
    /\ last = [a |-> "Init"]
    /\ ghost_made = 0
    /\ ghost_told = {}
    /\ ghost_seen = [g |-> 0, start |-> 0, end |-> 0]
    /\ ghost_seqs = 0
    /\ ghost_down = 0
    /\ ghost_terms = 0
    /\ pin = [r \in Replicas |-> NoOffer]
    /\ pull = [r \in Replicas |-> NoOffer]
    /\ ghost_installs = 0
    /\ pastStates = [r \in Replicas |-> PastStatesFrom(TraceFirst, rep[r])]
    /\ offers = {}

(* A long piece is validated in parts, one per TLC run. TLC prints this state at
   the end of a part, and the next part reads it from TraceCarried. *)
TraceState == [log |-> log, commit |-> commit, leader |-> leader, intent |-> intent,
               rep |-> rep, progress |-> progress, last |-> last,
               ghost_made |-> ghost_made, ghost_told |-> ghost_told,
               ghost_seen |-> ghost_seen, ghost_seqs |-> ghost_seqs,
               ghost_down |-> ghost_down, ghost_terms |-> ghost_terms, pin |-> pin,
               pull |-> pull, ghost_installs |-> ghost_installs, term |-> term,
               electedTerms |-> electedTerms, leaders |-> leaders, mustApply |-> mustApply,
               fsynced |-> fsynced, gaps |-> gaps,
               pastStates |-> pastStates, offers |-> offers]

CarriedInit(s) ==
    /\ log = s.log
    /\ commit = s.commit
    /\ leader = s.leader
    /\ intent = s.intent
    /\ rep = s.rep
    /\ progress = s.progress
    /\ last = s.last
    /\ ghost_made = s.ghost_made
    /\ ghost_told = s.ghost_told
    /\ ghost_seen = s.ghost_seen
    /\ ghost_seqs = s.ghost_seqs
    /\ ghost_down = s.ghost_down
    /\ ghost_terms = s.ghost_terms
    /\ pin = s.pin
    /\ pull = s.pull
    /\ ghost_installs = s.ghost_installs
    /\ term = s.term
    /\ electedTerms = s.electedTerms
    /\ leaders = s.leaders
    /\ mustApply = s.mustApply
    /\ fsynced = s.fsynced
    /\ gaps = s.gaps
    /\ pastStates = s.pastStates
    /\ offers = s.offers

TraceInit ==
    /\ piece \in DOMAIN TracePieces
    /\ cursor = 1
    /\ IF TraceCarried[piece] = <<>> THEN FirstPartInit
       ELSE \E i \in DOMAIN TraceCarried[piece] : CarriedInit(TraceCarried[piece][i])

(* The current event has action a, obeys TraceGroupRules, and is consumed by the
   step. Any committed op but an append or an advance may wait, because a purge
   may hold it back. *)
IsEvent(a) ==
    /\ cursor <= Len(Events)
    /\ E.a = a
    /\ cursor' = cursor + 1
    /\ CommitThenApply(E, E.a = "Commit" /\ E.k \notin {"append", "advance"})
    /\ TrackLeaders(E, FALSE)
    /\ TrackJournals(E, FALSE)
    /\ UNCHANGED piece

UnchangedTerm     == UNCHANGED term
UnchangedTransfer == UNCHANGED <<transfer, pastStates, offers>>

(* The replica's state after the step is the one that the event reports. *)
StateAndGenMatch ==
    /\ rep'[E.r].applied = E.ap
    /\ rep'[E.r].start = E.st
    /\ Len(rep'[E.r].msgs) = E.en
    /\ rep'[E.r].gen = E.g

Op(n) == IF n \in DOMAIN log THEN log[n] ELSE [k |-> "none"]

(* Op o can have the reported effect on a replica in state f. Any op but an
   append may be refused and have no effect. An append is executed by every
   replica, or by none if it is a retry; the log holds such a retry as an op
   without effect. *)
EffectAllowed(f, o) ==
    LET end == Len(f.msgs)
    IN CASE E.k = "append"  -> o.k = "append" /\ o.n = E.n /\ E.o = end
         [] E.k = "store"   -> o.k \in {"store", "poll"} /\ o.key = E.key /\ E.o < end
                               /\ (o.k = "store" => o.o = E.o)
         [] E.k = "delete"  -> o.k = "delete" /\ o.key = E.key /\ f.bm[E.key] # -1
         [] E.k = "advance" -> o.k = "advance" /\ E.o > f.start /\ E.o <= end
                               /\ E.o = (IF o.o = -1 THEN end ELSE o.o)
         [] E.k = "other"   -> o.k # "append"

(* The request of each op, and the op whose execution answers op n; see TraceRequests. *)
AskedOps    == TraceAsked[piece][1]
AnswerOf(n) == TraceDecided[piece][1][n].by

(* The outcome of request q on a replica in state f. *)
OutcomeOn(f, q) ==
    OutcomeOf([applied |-> f.applied, gen |-> f.gen, settled |-> f.gen, start |-> f.start, end |-> Len(f.msgs),
               bm |-> [k \in AskedKeys |-> [op |-> 0, o |-> IF k \in TraceKeys THEN f.bm[k] ELSE -1]]],
              q, {})

(* The outcome that the event's op must have on its replica, which applies it next. *)
NextOutcome ==
    IF AnswerOf(E.op) # E.op THEN RefusedOutcome
    ELSE OutcomeOn(rep[E.r], [AskedOps[E.op] EXCEPT !.got = IF E.k = "store" THEN E.o ELSE -1])

(* An older trace shows too little to decide an op. *)
AppliesAsDecided == AskedOps[E.op].seen = "whole" => EffectMatches(E, NextOutcome.e)

(* An unrecorded replica may have fsynced anything. *)
FsyncsNeeded == MajorityOf(Cardinality(Replicas)) - TracePolicies[piece].unrecorded

(* Too few replicas have fsynced the op that the event commits. A Commit that was
   moved is exempt, because it may now precede their reports. *)
LacksFsyncs ==
    /\ E.u = 0 /\ E.op \in DOMAIN AskedOps /\ AskedOps[E.op].seen = "whole"
    /\ NeedsFsync(AskedOps[E.op].k, TracePolicies[piece])
    /\ FsyncsOf(E.op, E.t) < FsyncsNeeded

TakeJournalSync == IsEvent("JournalSync") /\ rep[E.r].up /\ UNCHANGED vars /\ UnchangedTerm

TakeCommit ==
    /\ IsEvent("Commit")
    /\ E.op = commit + 1
    /\ ~LacksFsyncs
    /\ Commit
    /\ E.u = 0 => (rep[E.r].applied = E.ap /\ rep[E.r].start = E.st /\ Len(rep[E.r].msgs) = E.en)
    /\ CommitInTerm(E, TracePolicies[piece].elects)

TakeBecomeLeader ==
    /\ IsEvent("BecomeLeader")
    /\ IF E.r = leader THEN rep[E.r].up /\ UNCHANGED vars ELSE BecomeLeader(E.r)
    /\ E.ap <= rep[E.r].applied
    /\ E.ap = rep[E.r].applied => StateAndGenMatch    \* otherwise it is still replaying
    /\ UNCHANGED term

TakeMaterialize ==
    /\ IsEvent("Materialize")
    /\ E.op = rep[E.r].applied + 1
    /\ E.op > rep[E.r].floor
    /\ EffectAllowed(rep[E.r], Op(E.op))
    /\ Apply(E.r)
    /\ AppliesAsDecided
    /\ StateAndGenMatch
    /\ pastStates' = [pastStates EXCEPT ![E.r].list = Append(@, rep'[E.r])]
    /\ UNCHANGED <<transfer, offers>>
    /\ UnchangedTerm

TakeMaterializeFails ==
    /\ IsEvent("MaterializeFails")
    /\ CanFailToApply(E, rep[E.r], commit)
    /\ UNCHANGED vars
    /\ StateAndGenMatch
    /\ UnchangedTerm
    /\ UnchangedTransfer

TakeFiltered ==
    /\ IsEvent("Filtered")
    /\ E.op = rep[E.r].applied + 1
    /\ E.op <= rep[E.r].floor
    /\ (E.k = "append") = (Op(E.op).k = "append")
    /\ Apply(E.r)
    /\ StateAndGenMatch
    /\ UnchangedTerm

TakeRequestPurge ==
    /\ IsEvent("RequestPurge")
    /\ RequestPurge(E.g)
    /\ UnchangedTerm

(* The group specification performs a whole purge in the step that starts the
   generation. The event may report a lower applied op, because a replica may
   purge before it has finished its replay after a boot. *)
TakeResetRecord ==
    /\ IsEvent("ResetRecord")
    /\ E.op >= rep[E.r].applied
    /\ PurgeLocally(E.r, E.g)
    /\ E.ap <= rep[E.r].applied
    /\ E.st = 0 /\ E.en = 0
    /\ pastStates' = [pastStates EXCEPT ![E.r] = PastStatesFrom(E.op, rep'[E.r])]
    /\ UNCHANGED <<transfer, offers>>
    /\ UnchangedTerm

TakeProcessCrash == IsEvent("ProcessCrash") /\ ProcessCrash /\ UnchangedTerm
TakePowerLoss    == IsEvent("PowerLoss") /\ PowerLoss /\ UnchangedTerm

(* Op numbers restart. Every replica reports this, and the last report performs
   the action. Later events form a new piece. *)
TakeBeginSequence ==
    /\ IsEvent("BeginSequence")
    /\ ~rep[E.r].up
    /\ IF cursor = Len(Events) /\ ~TraceGoesOn[piece] THEN BeginSequence(E.r) ELSE UNCHANGED vars
    /\ UnchangedTerm

TakeBoot ==
    /\ IsEvent("Boot")
    /\ Boot(E.r)
    /\ E.g = rep[E.r].gen
    /\ E.ap <= rep[E.r].applied
    /\ UnchangedTerm

(* A reply is compared with its replica's state; see TraceOrderedGroup. *)
TakeAnswer ==
    /\ IsEvent("Answer")
    /\ rep[E.r].up
    /\ HasLed(E, TracePolicies[piece].elects)
    /\ UNCHANGED vars
    /\ StateAndGenMatch
    /\ ValidReply(E, TracePolicies[piece].absent,
                  IF E.k = "get-bookmark" THEN rep[E.r].bm[E.key] ELSE -1)
    /\ UnchangedTerm

(* Snapshot x is the one that the event reports. *)
SnapshotMatches(x) == x.n = E.op /\ x.g = E.g /\ x.floor = E.b

(* A replica may offer the same snapshot to several peers, even after it has
   applied further ops. *)
TakeOfferTransfer ==
    /\ IsEvent("OfferTransfer")
    /\ rep[E.r].applied >= E.l
    /\ IF pin[E.r] # NoOffer /\ SnapshotMatches(pin[E.r])
       THEN rep[E.r].up /\ UNCHANGED <<vars, transfer>>
       ELSE OfferTransfer(E.r, E.op)
    /\ SnapshotMatches(pin'[E.r])
    /\ E.ap <= rep[E.r].applied
    /\ E.ap = rep[E.r].applied => StateAndGenMatch    \* otherwise it is still replaying
    /\ offers' = offers \cup {pin'[E.r]}
    /\ UNCHANGED pastStates
    /\ UnchangedTerm

(* The snapshot may come from any replica's offer. Any earlier download is
   dropped. *)
TakeStageManifest ==
    /\ IsEvent("StageManifest")
    /\ rep[E.r].up
    /\ E.op > E.l
    /\ \E x \in offers :
        /\ SnapshotMatches(x)
        /\ Newer(E.r, x)
        /\ pull' = [pull EXCEPT ![E.r] = x]
    /\ UNCHANGED <<vars, pin, ghost_installs, pastStates, offers>>
    /\ UnchangedTerm

TakeCommitInstall ==
    /\ IsEvent("CommitInstall")
    /\ CommitInstall(E.r, E.op)
    /\ StateAndGenMatch
    /\ pastStates' = [pastStates EXCEPT ![E.r] = PastStatesFrom(E.op, rep'[E.r])]
    /\ UNCHANGED offers
    /\ UnchangedTerm

TakeDropTransfer ==
    /\ IsEvent("DropTransfer")
    /\ DropTransfer(E.r)
    /\ UNCHANGED <<pastStates, offers>>
    /\ UnchangedTerm

(* pastStates has the state in which the event's replica applies op n. It has none
   for an op that a purge has overtaken or removed, or that came in a snapshot. *)
HasStateBefore(n) == n - pastStates[E.r].n \in 1 .. Len(pastStates[E.r].list) + 1

(* A poll at a timestamp has got the bookmark that this replica stored for it. *)
PastOutcome(n) ==
    LET q == AskedOps[n]
    IN OutcomeOn(TraceSnapshot(E.r, n - 1).f,
                 IF q.k = "poll" /\ q.key \in TraceKeys /\ HasStateBefore(n + 1)
                 THEN [q EXCEPT !.got = TraceSnapshot(E.r, n).f.bm[q.key]] ELSE q)

(* The replica has applied op n, and that changed nothing. *)
LeftUnchanged(n) ==
    LET Contents(f) == <<f.start, Len(f.msgs), f.bm>>
    IN HasStateBefore(n + 1) /\ Contents(TraceSnapshot(E.r, n).f) = Contents(TraceSnapshot(E.r, n - 1).f)

(* The reply is the one that its op must get on this replica. *)
ReplyIsDecidedHere ==
    LET q == AskedOps[E.op]
        by == AnswerOf(E.op)
    IN IF by = 0 THEN E.k = "other"
       ELSE IF q.k = "register" THEN ReplyNames(E, q)
       ELSE IF ~HasStateBefore(by) THEN E.k = "other" \/ ReplyNames(E, q)
       ELSE IF E.k = "other" THEN ~PastOutcome(by).ok
       ELSE ReplyReports(E, q, PastOutcome(by)) /\ (E.k = "gone" => rep[E.r].start > E.o)

(* In an older trace, an op without effect may be refused, or be a retry of any
   equal request. The reply to an append may name another replica's op. *)
OlderReplyFits ==
    LET q == AskedOps[E.op]
        e == PastOutcome(E.op).e
        before == TraceSnapshot(E.r, E.op - 1).f
        skipped == /\ LeftUnchanged(E.op) /\ e.k # "none"
                   /\ e.k = "store" => before.bm[e.key] # e.o
    IN IF E.k = "append" \/ ~HasStateBefore(E.op + 1) \/ ~HasStateBefore(E.op) THEN TRUE
       ELSE IF E.k = "other" THEN LeftUnchanged(E.op)
       ELSE \/ ~skipped /\ ReplyIsDecidedHere
            \/ LeftUnchanged(E.op) /\ ReplyNames(E, q) /\ \E n \in 1 .. E.op - 1 : SameRequest(AskedOps[n], q)

(* A purge is no op in this design, so a replica acknowledges it after its own reset. *)
TakeReply ==
    /\ IsEvent("Reply")
    /\ CASE E.k = "accepted" -> TracePolicies[piece].accepts
         [] E.k = "purge" -> rep[E.r].gen >= E.g
         [] OTHER -> /\ E.op \in 1 .. commit
                     /\ (IF AskedOps[E.op].seen = "whole" THEN ReplyIsDecidedHere ELSE OlderReplyFits) = TRUE
    /\ UNCHANGED vars
    /\ UnchangedTerm

TraceNext ==
    \/ TakeCommit /\ UnchangedTransfer
    \/ TakeJournalSync /\ UnchangedTransfer
    \/ TakeBecomeLeader /\ UnchangedTransfer
    \/ TakeMaterialize
    \/ TakeMaterializeFails
    \/ TakeFiltered /\ UnchangedTransfer
    \/ TakeRequestPurge /\ UnchangedTransfer
    \/ TakeResetRecord
    \/ TakeProcessCrash /\ UnchangedTransfer
    \/ TakePowerLoss /\ UnchangedTransfer
    \/ TakeBeginSequence /\ UnchangedTransfer
    \/ TakeBoot /\ UnchangedTransfer
    \/ TakeAnswer /\ UnchangedTransfer
    \/ TakeReply /\ UnchangedTransfer
    \/ TakeOfferTransfer
    \/ TakeStageManifest
    \/ TakeCommitInstall
    \/ TakeDropTransfer

(* Each state has at most one successor, so the piece and cursor identify it. *)
TraceView == <<piece, cursor>>

TraceSpec == TraceInit /\ [][Steps(TraceNext)]_<<vars, traceVars>>

-----------------------------------------------------------------------------
(* An invariant that always holds and only prints: DONE when a piece or part is
   accepted, and otherwise the cursor. TraceGoesOn is TRUE
   for a piece that has a further part. *)
Consumed ==
    IF cursor > Len(Events)
    THEN PrintT(<<"DONE", piece, IF TraceGoesOn[piece] THEN ToString(TraceState) ELSE "">>)
    ELSE PrintT(<<"STEP", piece, cursor>>)

(* The replica of the current event. *)
Replica == IF cursor <= Len(Events) THEN E.r ELSE 1

(* The actions that are enabled for that replica, whatever the next event is.
   Actions that take an op's effect, a floor or a snapshot from the event cannot
   use ENABLED, so their guards are restated. *)
Enabled ==
    LET If(b, name) == IF b THEN {name} ELSE {}
        f == rep[Replica]
        applies == f.up /\ f.applied < Fewest(commit, f.held)
    IN IF mustApply \notin {0, Replica} THEN {}    \* another replica must apply an op first
       ELSE
       If(ENABLED Commit, "Commit")
       \cup If(ENABLED Stop({Replica}), "ProcessCrash")
       \cup If(ENABLED Stop({Replica}), "PowerLoss")
       \cup If(ENABLED Boot(Replica), "Boot")
       \cup If(~f.up /\ ENABLED BeginSequence(Replica), "BeginSequence")
       \cup If(IF Replica = leader THEN f.up ELSE ENABLED BecomeLeader(Replica), "BecomeLeader")
       \cup If(f.up /\ (TracePolicies[piece].elects => Replica \in leaders), "Answer")
       \cup If(applies /\ f.applied < f.floor, "Filtered")
       \cup If(applies /\ f.applied >= f.floor, "Materialize")
       \cup If(f.up /\ f.gen < intent, "ResetRecord")
       \cup If(f.up, "OfferTransfer")
       \cup If(f.up /\ \E x \in offers : Newer(Replica, x), "StageManifest")
       \cup If(ENABLED CommitInstall(Replica, pull[Replica].n), "CommitInstall")
       \cup If(ENABLED DropTransfer(Replica), "DropTransfer")

(* For a rejected reply, or an op that fits the log but is not applied as decided,
   the decision. *)
Contradicted ==
    LET by == AnswerOf(E.op)
        With(x) == DecisionShown(AskedOps[E.op], by, x)
    IN IF ~(cursor <= Len(Events) /\ E.a \in {"Materialize", "Reply"} /\ E.op \in 1 .. commit) THEN <<>>
       ELSE IF E.a = "Reply" THEN With(IF HasStateBefore(by) THEN PastOutcome(by) ELSE RefusedOutcome)
       ELSE IF /\ E.op = rep[E.r].applied + 1 /\ E.op > rep[E.r].floor
               /\ EffectAllowed(rep[E.r], Op(E.op)) /\ ~AppliesAsDecided
       THEN With(NextOutcome)
       ELSE <<>>

FsyncsShown ==
    IF cursor <= Len(Events) /\ E.a = "Commit" /\ E.op = commit + 1 /\ LacksFsyncs
    THEN [fsyncs |-> [has |-> FsyncsOf(E.op, E.t), needs |-> FsyncsNeeded]] ELSE <<>>

(* Replaces Consumed when a rejected piece is run again. It prints each state
   from step TraceFrom on, with its enabled actions; the last one is the state
   before the rejected event. The field names appear in the validation
   report. *)
Told ==
    cursor < TraceFrom[piece] \/
    PrintT(<<"AT", piece, cursor,
             [up |-> rep[Replica].up, pull |-> pull[Replica].n,
              offers |-> {[n |-> x.n, g |-> x.g, b |-> x.floor] : x \in offers},
              commit |-> commit, term |-> term, led |-> electedTerms, leaders |-> leaders,
              comes |-> mustApply,
              leads |-> [r |-> leader, up |-> rep[leader].up], intent |-> intent,
              now |-> [applied |-> rep[Replica].applied, gen |-> rep[Replica].gen,
                       boundary |-> rep[Replica].floor, start |-> rep[Replica].start,
                       end |-> Len(rep[Replica].msgs),
                       bm |-> [k \in TraceKeys |-> [o |-> rep[Replica].bm[k]]]],
              next |-> Op(rep[Replica].applied + 1)] @@ Contradicted @@ FsyncsShown,
             Enabled>>)
=============================================================================
