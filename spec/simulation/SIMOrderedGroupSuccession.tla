---------------------- MODULE SIMOrderedGroupSuccession ----------------------
(* Replayable behaviours of OrderedGroup in which replicas lose data. One such
   replica rejoins as a new member; if a majority does, a new incarnation
   starts. Besides the choices of SIMOrderedGroup, this module makes these:
   - A power loss keeps the synced part of a journal and some of the rest. The
     replica is then suspect unless its policy syncs every op. With a new disk
     it is always suspect.
   - It rejoins while the others form a majority, through three membership ops:
     it becomes a learner, then a voter, and then its old identity is removed.
     While one is in flight there is no election, and neither the leader nor the
     new member stops; Raft covers those cases.
   - A new incarnation starts when no majority of members is left, from the
     journal with the highest last term and op. At most one of its ops is
     uncommitted, as in the specification. The matching offset o is left at 0:
     it comes from a stored commit index, which is only a hint and never exceeds
     the committed ops, and no client here uses a position of an older
     incarnation. *)
EXTENDS SIMOrderedGroup

VARIABLES
    term,     \* of the latest leader of this incarnation
    entries,  \* the log, with the term of each op: [o, t]
    journal,  \* per replica: its journal, in the same form
    kept,     \* per replica: the journal of its old identity, until it has rejoined
    stable,   \* per replica: the synced length of its journal
    deaf,     \* replicas that do not know the current term
    member,   \* per replica: "voter", "lost" (suspect), "new" (restarted with a new identity), "learner"
    basis,    \* the number of ops inherited from earlier incarnations
    change    \* the membership change in flight: its op, replica and kind

members == <<term, entries, journal, kept, stable, deaf, member, basis, change>>

NoChange == [n |-> 0, r |-> r1, step |-> "none"]

SuccessionInit ==
    /\ SimInit
    /\ term = 1
    /\ entries = <<>>
    /\ journal = [r \in Replicas |-> <<>>]
    /\ kept = [r \in Replicas |-> <<>>]
    /\ stable = [r \in Replicas |-> 0]
    /\ deaf = {}
    /\ member = [r \in Replicas |-> "voter"]
    /\ basis = 0
    /\ change = NoChange

(* GroupOps, with bare offsets in the stores. *)
GroupOpsBare == {AppendOp(NoSession, 1), StoreOp(k1, -1, 0), CommitOp(k1, 1), DeleteOp(k1), AdvanceOp(-1), OtherOp}

(* Durability policies. An op without effect has nothing to lose. *)
OnlyMessages(o)  == o.k \notin {"append", "advance", "other", "begin"}

AllPersisted == \A o \in Ops : Persisted(o)

SimVotes(r)    == member[r] = "voter"
Belongs(r)     == member[r] \in {"voter", "learner"}
MemberLacks(r) == ~Belongs(r) /\ ~(change.r = r /\ change.step = "learner" /\ change.n = commit + 1)

(* Op n is the first of its term, and a purge that the leader knew of follows.
   They share a sector, so a power loss removes both or neither. *)
Together(r, n) ==
    LET j == journal[r] IN
    /\ n \in 1 .. Len(j) - 1
    /\ j[n].t = j[n + 1].t
    /\ n = 1 \/ j[n - 1].t < j[n].t
    /\ j[n + 1].o.k = "purge"

SimLeft(r)  == IF r \in stale THEN {held[r]} ELSE {n \in stable[r] .. held[r] : ~Together(r, n)}

Voters == {r \in Replicas : member[r] = "voter"}

(* The leader must finish a membership change. *)
Ending == change.step = "end" /\ Len(log) < change.n

(* The leader can take r through the next step of its rejoin. *)
Furthers(r) ==
    /\ change.n = 0
    /\ rep[r].up
    /\ Replicas \ {r} \subseteq Running \cap Voters
    /\ \A l \in leader : rep[l].applied >= floor
    /\ commit >= floor
    /\ \/ member[r] = "new"
       \/ member[r] = "learner" /\ held[r] >= commit

SimOwed      == Len(log) < floor \/ Ending
SimMayNumber == SimOwed \/ \E r \in Replicas : Furthers(r)

SimMayRejoin(r) == Replicas \ {r} \subseteq Voters /\ member[r] \in {"voter", "lost"}

(* The replicas that a membership change needs, which therefore do not stop. *)
Needed == leader \cup (IF change.n = 0 THEN {} ELSE {change.r})
MemberMayCrash(r)  == MCMayCrash(r) /\ (change.n = 0 \/ r \notin Needed)
SimMayLosePower(r) == MemberMayCrash(r) /\ (member[r] = "voter")

SuccessionAllowed ==
    LET a == last'.a IN
    /\ a = "BecomeLeader" => change.n = 0
    /\ a = "Boot" => IF member[last'.r] = "new" THEN Running # {} ELSE member[last'.r] # "lost"
    /\ a \in Applying => Belongs(last'.r) \/ last'.n <= held[last'.r]
    /\ a \notin {"Rejoin", "NewIncarnation"}

(* The op that was just proposed is a membership change for r. *)
Changes(r) == Len(log) >= floor /\ last'.a = "Propose" /\ last'.o = OtherOp /\ ~Ending /\ Furthers(r)

(* The replicas that may receive ops in a step, or learn of the leader through a
   snapshot. *)
Taking == {"StageManifest", "RefuseTransfer", "StageChunk", "CommitInstall", "DropTransfer"}
Hears == IF last'.a \in {"Commit", "DropOffer"} THEN Running
         ELSE IF last'.a \in Applying \cup Taking THEN {last'.r}
         ELSE {}

SyncedOp(n) == Persisted(log[n]) \/ change.n = n

LastTerm(j) == IF j = <<>> THEN 0 ELSE j[Len(j)].t
AtLeast(a, b) == LastTerm(a) > LastTerm(b) \/ (LastTerm(a) = LastTerm(b) /\ Len(a) >= Len(b))

(* The journals from which a new incarnation could start, and how much of each
   is committed. *)
Journals == {journal[r] : r \in Replicas} \cup {kept[r] : r \in Replicas}
Best     == CHOOSE j \in Journals : \A x \in Journals : AtLeast(j, x)
AgreesTo(j) ==
    LET same == {n \in 0 .. Min(commit, Len(j)) : SubSeq(j, 1, n) = SubSeq(entries, 1, n)}
    IN CHOOSE n \in same : \A m \in same : m <= n

(* No majority of members is left, in a situation that the specification covers. *)
NoQuorum == 2 * Cardinality(Voters) <= Cardinality(Replicas)
FewLeft  == Len(Best) <= AgreesTo(Best) + 1

(* A model with compaction replaces this: the steps in which a replica syncs its
   journal. *)
SyncedBy == {}

(* Updates the members and their journals in a step that starts no incarnation. *)
MembersTrack ==
    /\ LET a == last'.a IN
       /\ term' = IF a = "BecomeLeader" THEN term + 1 ELSE term
       /\ entries' =
            CASE a \in {"Propose", "Reconcile"} -> Append(entries, [o |-> log'[Len(log')], t |-> term])
              [] a = "BecomeLeader" -> SubSeq(entries, 1, Len(log'))
              [] OTHER -> entries
       /\ journal' =
            [r \in Replicas |->
                CASE a = "PowerLoss" /\ r = last'.r -> SubSeq(journal[r], 1, held'[r])
                  [] r \notin stale' /\ r \in Running /\ a # "PowerLoss" -> SubSeq(entries', 1, Min(held'[r], Len(entries')))
                  [] OTHER -> journal[r]]
       /\ member' =
            CASE a = "PowerLoss" /\ ~AllPersisted -> [member EXCEPT ![last'.r] = "lost"]
              [] a = "Commit" /\ last'.n = change.n /\ change.step = "learner" -> [member EXCEPT ![change.r] = "learner"]
              [] a = "Commit" /\ last'.n = change.n /\ change.step = "end" -> [member EXCEPT ![change.r] = "voter"]
              [] OTHER -> member
       /\ kept' = [r \in Replicas |-> IF member'[r] = "voter" THEN <<>> ELSE kept[r]]
       /\ change' =
            CASE \E r \in Replicas : Changes(r) ->
                    LET r == CHOOSE x \in Replicas : Changes(x)
                    IN [n |-> Len(log'), r |-> r, step |-> IF member[r] = "new" THEN "learner" ELSE "voter"]
              [] a = "Commit" /\ last'.n = change.n ->
                    IF change.step = "voter" THEN [n |-> Len(log) + 1, r |-> change.r, step |-> "end"] ELSE NoChange
              [] OTHER -> change
       /\ deaf' = IF a = "BecomeLeader" THEN Replicas \ Running ELSE deaf \ Hears
       /\ stable' =
            [r \in Replicas |->
                CASE a = "PowerLoss" /\ r = last'.r -> held'[r]
                  [] a = "BecomeLeader" /\ r \in Running -> held'[r]
                  [] a = "Boot" /\ r = last'.r -> held'[r]
                  [] a \in SyncedBy /\ r = last'.r -> held'[r]
                  [] r \in deaf /\ r \in Hears -> held'[r]
                  [] a = "Commit" /\ last'.n = change.n /\ r \in leader -> held'[r]
                  [] a \in {"Propose", "Reconcile"} /\ r \in leader /\ (Persisted(log'[Len(log')]) \/ change'.n = Len(log')) -> held'[r]
                  [] r \in Hears /\ (\E m \in held[r] + 1 .. held'[r] : SyncedOp(m)) -> held'[r]
                  [] OTHER -> Min(stable[r], held'[r])]
       /\ UNCHANGED basis
    /\ (NoQuorum => FewLeft)'

SuccessionGoesOn ==
    /\ SimStep
    /\ SuccessionAllowed
    /\ MembersTrack

SuccessionRejoins ==
    \E r \in Replicas :
        /\ Rejoin(r)
        /\ change.n = 0
        /\ member' = [member EXCEPT ![r] = "new"]
        /\ kept' = [kept EXCEPT ![r] = IF member[r] = "lost" THEN journal[r] ELSE <<>>]
        /\ journal' = [journal EXCEPT ![r] = SubSeq(entries, 1, basis)]
        /\ held' = [held EXCEPT ![r] = basis]
        /\ stable' = [stable EXCEPT ![r] = basis]
        /\ stale' = stale \ {r}
        /\ deaf' = deaf \cup {r}
        /\ top' = [top EXCEPT ![r] = basis]
        /\ UNCHANGED <<leader, floor, told, proposed, still, term, entries, basis, change>>

OpsOf(j) == [n \in DOMAIN j |-> j[n].o]

SuccessionBegins ==
    LET j == Best
        n == AgreesTo(j)
        rest == OpsOf(SubSeq(j, n + 1, Len(j)))
    IN /\ NoQuorum
       /\ FewLeft
       /\ Assert(n >= Floor, "what is persisted is lost")
       /\ NewIncarnation(n, rest, 0)
       /\ leader' = {}
       /\ floor' = 0
       /\ held' = [r \in Replicas |-> Len(log')]
       /\ stale' = {}
       /\ told' = [r \in Replicas |-> 0]
       /\ proposed' = 0
       /\ top' = [r \in Replicas |-> Len(log')]
       /\ still' = [r \in Replicas |-> 0]
       /\ term' = 0
       /\ entries' = [m \in DOMAIN log' |-> [o |-> log'[m], t |-> 0]]
       /\ journal' = [r \in Replicas |-> entries']
       /\ kept' = [r \in Replicas |-> <<>>]
       /\ stable' = held'
       /\ deaf' = {}
       /\ member' = [r \in Replicas |-> "voter"]
       /\ basis' = Len(log')
       /\ change' = NoChange

SimMayBegin == Current.inc < 3

SuccessionNext == Taken /\ (SuccessionGoesOn \/ SuccessionRejoins \/ SuccessionBegins)

SuccessionSpec == SuccessionInit /\ [][SuccessionNext]_<<vars, sim, members>>
SuccessionView == <<sim, members>>

(* For models with a defect: the followers lose their data, and none returns
   before the new incarnation. That replays the whole log, so nothing is applied
   earlier. *)
LedBegins ==
    /\ last'.a \notin {"ProcessCrash", "Boot", "Rejoin"}
    /\ last'.a = "PowerLoss" => last'.r \notin leader /\ Current.inc = 1
    /\ last'.a = "BecomeLeader" => leader = {}
    /\ last'.a \in Applying => last'.r \in leader /\ Current.inc > 1

(* For the model that loses a purge: all replicas apply it before power fails. *)
LedForgets ==
    /\ last'.a \in {"RequestPurge", "Reconcile", "Commit", "PurgeComplete", "PowerLoss", "NewIncarnation"}
    /\ last'.a = "PowerLoss" => \A r \in Running : rep[r].gen > 0

MembersShown ==
    [log |-> log, commit |-> commit, intent |-> intent, rep |-> ShownRep, leader |-> leader, floor |-> floor,
     due |-> Due \/ Ending, held |-> held, stale |-> stale, member |-> member, change |-> change, basis |-> basis,
     most |-> IF last.a # "NewIncarnation" THEN [g |-> 0, o |-> 0]
              ELSE [g |-> ghost_hist[last.n + 1].gen, o |-> End(ghost_hist[last.n + 1])],
     persisted |-> [messages |-> Persisted(AppendOp(NoSession, 1)), bookmarks |-> Persisted(DeleteOp(k1))]]
=============================================================================
