---------------------- MODULE TraceOrderedGroupMembers ----------------------
(* The steps of TraceOrderedGroup that change who takes part: elections,
   incarnations, membership, crashes and boots. *)
EXTENDS TraceOrderedGroupEvents

(* A new member becomes a learner by one membership change, and a voter of a
   joint configuration by a second. It can win an election from then on,
   although it reports Joined only after a third. *)
IsVoter(r) == r \notin joining \/ Cardinality({m \in memberChanges : r \in m.new}) >= 2

TakeBecomeLeader ==
    /\ IsEvent("BecomeLeader")
    /\ IsVoter(E.r)
    /\ BecomeLeader(E.r, Len(log) - commit)
    /\ StateAndGenMatch
    /\ UNCHANGED term
    /\ UnchangedGroup
    /\ UnchangedTransfer

(* Whether op o is fsynced before it is acknowledged, under the policies in the
   trace's header. An op without effect may concern messages or bookmarks, so
   both must be persisted. No op counts as persisted when an operator forces a
   new incarnation, which may therefore lack any op. *)
TracePersisted(o) ==
    LET p == TracePolicies[piece]
    IN /\ ~(cursor <= Len(Events) /\ E.a = "NewIncarnation" /\ E.k = "forced")
       /\ CASE o.k \in {"append", "advance"} -> p.messages
            [] o.k \in {"store", "delete"}   -> p.bookmarks
            [] o.k \in {"purge", "settle"}   -> p.messages \/ p.bookmarks
            [] OTHER                        -> p.messages /\ p.bookmarks

(* The position up to which the event says that two incarnations match, if it
   gives one, lies within the inherited log. Any position of an older generation
   is valid, because it is never reused. *)
ValidCommonPosition ==
    LET f == StateAfter(TraceNewborn, TraceFirst + 1, E.l)
    IN E.ao = -1 \/ E.ag < f.gen \/ (E.ag = f.gen /\ E.ao <= f.end)

(* The inferred step that starts an incarnation. It restates
   OrderedGroup!NewIncarnation, except that each replica starts with an empty
   disk and replays the log. The op that starts the incarnation has no number
   here. *)
StartIncarnation ==
    /\ ValidCommonPosition
    /\ ContinueFrom(E.l, SubSeq(TraceLogs[piece][incarnation + 1], 1, E.op - E.l))
    /\ rep' = [r \in Replicas |-> [TraceNewborn EXCEPT !.up = FALSE]]
    /\ UNCHANGED <<intent, last, ghosts>>
    /\ term' = 0
    /\ incarnation' = incarnation + 1
    /\ suspect' = {}
    /\ joining' = {}
    /\ memberChanges' = {}
    /\ offers' = {}
    /\ stateCache' = SubSeq(stateCache, 1, Min(Len(stateCache), E.l \div CacheInterval))
    /\ known' = [r \in Replicas |-> 0]
    /\ pin' = [r \in Replicas |-> NoOffer]
    /\ pull' = [r \in Replicas |-> NoPull]
    /\ UNCHANGED <<startReports, dropped, counts>>

(* A replica reports that its replay has reached the start of the incarnation.
   All replicas must report the same op and common position. *)
ReachIncarnationStart ==
    LET b == [inc |-> E.n, op |-> E.op, ai |-> E.ai, ag |-> E.ag, ao |-> E.ao]
    IN /\ rep[E.r].up
       /\ rep[E.r].applied = E.op
       /\ E.ai = E.l   \* the predecessor; abandoned incarnations may lie between
       /\ UNCHANGED vars
       /\ StateAndGenMatch
       /\ \A x \in startReports : x.inc = b.inc => x = b
       /\ startReports' = startReports \cup {b}
       /\ UNCHANGED <<term, incarnation, suspect, joining, memberChanges>>
       /\ UnchangedTransfer

TakeNewIncarnation ==
    IsEvent("NewIncarnation") /\ IF E.u = 1 THEN StartIncarnation ELSE ReachIncarnationStart

(* Appends all of the new incarnation's own ops to the log in one step;
   OrderedGroup!Propose appends them one by one. *)
TakePropose ==
    /\ IsEvent("Propose")
    /\ log' = log \o LET l == TraceLogs[piece][incarnation] IN SubSeq(l, E.op - E.l + 1, Len(l))
    /\ UNCHANGED <<commit, intent, rep, last, ghosts>>
    /\ UnchangedTermAndGroup
    /\ UnchangedTransfer

(* The specification leaves membership to consensus. This step checks only that
   a change leaves the same number of voters on every replica. *)
TakeChangeMembers ==
    /\ IsEvent("ChangeMembers")
    /\ UNCHANGED vars
    /\ StateAndGenMatch
    /\ E.op > E.ap
    /\ Op(E.op).k \in {"other", "none"}    \* it has no effect, or is not committed yet
    /\ \A m \in memberChanges : m.op = E.op => m.n = E.n
    /\ memberChanges' = IF \E m \in memberChanges : m.op = E.op THEN memberChanges
                        ELSE memberChanges \cup {[op |-> E.op, n |-> E.n, new |-> joining]}
    /\ UNCHANGED <<term, incarnation, startReports, suspect, joining>>
    /\ UnchangedTransfer

TakeJoined ==
    /\ IsEvent("Joined")
    /\ UNCHANGED vars
    /\ StateAndGenMatch
    /\ E.op > E.ap
    /\ E.r \in joining
    /\ \E m \in memberChanges : m.op = E.op
    /\ joining' = joining \ {E.r}
    /\ UNCHANGED <<term, incarnation, startReports, suspect, memberChanges>>
    /\ UnchangedTransfer

(* A Shutdown counts as a process crash: after either, the replica still has
   every op that it acknowledged. *)
TakeProcessCrash ==
    (IsEvent("ProcessCrash") \/ IsEvent("Shutdown"))
    /\ ProcessCrash(E.r) /\ UnchangedTermAndGroup /\ LoseOffer

(* Under a `replicated` policy, a power loss makes the replica suspect, and it
   can return only by Rejoin; see AgreedLog!LosePower. *)
HasReplicatedPolicy == ~TracePolicies[piece].messages \/ ~TracePolicies[piece].bookmarks

TakePowerLoss ==
    /\ IsEvent("PowerLoss")
    /\ PowerLoss(E.r)
    /\ suspect' = IF HasReplicatedPolicy THEN suspect \cup {E.r} ELSE suspect
    /\ UNCHANGED <<term, incarnation, startReports, joining, memberChanges>>
    /\ LoseOffer

(* A boot within a purge in place may report the offsets that follow the purge. *)
TakeBoot ==
    /\ IsEvent("Boot")
    /\ E.r \notin suspect
    /\ Boot(E.r, E.ap)
    /\ IF rep'[E.r].cleanup.active /\ E.st = 0 /\ E.en = 0
       THEN rep'[E.r].applied = E.ap /\ rep'[E.r].gen = E.g
       ELSE StateAndGenMatch
    /\ UnchangedTermAndGroup
    /\ UnchangedTransfer

(* In a later incarnation, the event may report the state of a copied snapshot,
   which the following CopyState step checks. *)
TakeRejoin ==
    /\ IsEvent("Rejoin")
    /\ Rejoin(E.r)
    /\ StateAndGenMatch \/ (incarnation > 1 /\ E.ap > rep'[E.r].applied)
    /\ joining' = joining \cup {E.r}
    /\ suspect' = suspect \ {E.r}
    /\ memberChanges' = {[m EXCEPT !.new = @ \ {E.r}] : m \in memberChanges}
    /\ UNCHANGED <<term, incarnation, startReports>>
    /\ known' = [known EXCEPT ![E.r] = 0]
    /\ pull' = [pull EXCEPT ![E.r] = NoPull]
    /\ UNCHANGED <<dropped, pin, counts, offers, stateCache>>
=============================================================================
