---------------------- MODULE SIMTransferGroupSuccession ----------------------
(* Replayable behaviours of TransferGroup with new incarnations. Besides the
   choices of SIMTransferGroup and SIMOrderedGroupSuccession, this module makes
   these:
   - An offer of the previous incarnation may still be in flight, and is then
     refused. A download in progress is lost.
   - The log is not compacted, so all unsynced ops are in one file, of which a
     power loss removes any suffix.
   - A suspect replica returns only in the next incarnation.
   - A new incarnation starts from a complete journal, not from one that follows
     an installed snapshot; the specification makes that copy one step. *)
EXTENDS SIMTransferGroup, SIMOrderedGroupSuccession

VARIABLE above   \* replicas whose journal starts after an installed snapshot

BeginsInit == SimTransferInit /\ SuccessionInit /\ above = {}

BeginsView == <<SimTransferView, members, above>>

(* TransferOps, with bare offsets in the stores. *)
TransferOpsBare == {IF o.k = "store" THEN StoreOp(k1, -1, 0) ELSE o : o \in TransferOps}

MayNot          == FALSE
MayNotRejoin(r) == FALSE

BeginsSyncedBy == {"PurgeComplete", "OfferTransfer", "CommitInstall"}

(* The log is not compacted, so only membership makes a replica lack ops. *)
BeginsLacks(r) == MemberLacks(r)

(* A stopped replica returns when a snapshot with its missing ops is offered. *)
BeginsMayReturn(r) == leader = {} \/ \E s \in leader : Takes(r, s)

(* The lagging replicas that run, and those that are down while the leader could
   offer. *)
Behind == {r \in Running \ leader : \E s \in leader : Takes(r, s)}
Ripe   == \E s \in leader, r \in Replicas \ Running :
              pin[s] = NoOffer /\ rep[s].applied = commit /\ member[r] = "voter" /\ shared[r] < commit

(* A replica crashes only while none is down, and loses power only while there
   is an offer. A second power loss soon follows the first. *)
BeginsMayCrash(r) == MemberMayCrash(r) /\ Running = Replicas /\ Len(log) > 2 * ghost_crashes /\ Quiet
BeginsMayLosePower(r) ==
    /\ SimMayLosePower(r)
    /\ Voters # Replicas \/ (Running = Replicas /\ \E s \in Replicas : pin[s] # NoOffer)

(* An offer is taken before the log grows. *)
BeginsDrivable ==
    LET a == last'.a IN
    /\ Behind # {} => a \notin {"Commit", "BecomeLeader"} /\ ~(a \in Applying /\ last'.r \in Behind)
    /\ a = "Propose" /\ last'.o # OtherOp => Behind = {} /\ ~Ripe
    /\ Ripe => a \notin {"Commit", "BecomeLeader", "Answer"}

BeginsGoesOn ==
    /\ TransferStep
    /\ BeginsDrivable
    /\ SuccessionAllowed
    /\ MembersTrack
    /\ above' = IF last'.a = "CommitInstall" THEN above \cup {last'.r} ELSE above
    /\ (NoQuorum => \A r \in above : journal[r] # Best)'

BeginsBegins ==
    /\ SuccessionBegins
    /\ known' = [r \in Replicas |-> Len(log')]
    /\ saved' = [r \in Replicas |-> rep'[r].boundary]
    /\ shared' = [r \in Replicas |-> Len(log')]
    /\ live' = {}
    /\ owed' = {}
    /\ above' = {}
    /\ UNCHANGED <<dropped, pin, pull, counts>>

BeginsRejoins ==
    /\ SuccessionRejoins
    /\ LET r == last'.r IN
       /\ known' = [known EXCEPT ![r] = 0]
       /\ pull' = [pull EXCEPT ![r] = NoPull]
       /\ saved' = [saved EXCEPT ![r] = 0]
       /\ shared' = [shared EXCEPT ![r] = basis]
       /\ live' = live \ {r}
       /\ owed' = owed \ {r}
       /\ above' = above \ {r}
    /\ UNCHANGED <<dropped, pin, counts>>

BeginsNext == Taken /\ (BeginsGoesOn \/ BeginsBegins \/ BeginsRejoins)

BeginsSpec == BeginsInit /\ [][BeginsNext]_<<all, sim, simTransfer, members, above>>

(* For models with a defect: a replica downloads a snapshot with messages in
   both halves, and then all others lose their unsynced data, and the sender its
   disk. For witnesses: the sender loses nothing. *)
LedMayRejoin(r) == SimMayRejoin(r) /\ r = r1
LedMayReturn(r) == TRUE
LedOlder ==
    LET a == last'.a
        taken == pull[r2] # NoPull /\ pull[r2].got = 2
    IN
    /\ a \notin {"BecomeLeader", "RequestPurge", "Answer", "DropTransfer", "DropOffer"}
    /\ a = "Propose" => ghost_crashes = 0 /\ commit = 0
    /\ a = "ProcessCrash" => OlderIncarnationAccepted /\ IF taken THEN last'.r = r1 ELSE last'.r = r2 /\ commit = 0
    /\ a \in Applying => last'.r \in leader
    /\ a = "OfferTransfer" => last'.n = Len(log)
    /\ a = "Boot" => last'.r = r2 /\ \E s \in Replicas : pin[s] # NoOffer
    /\ a = "PowerLoss" => IF OlderIncarnationAccepted THEN last'.r = r3 /\ taken ELSE last'.r \notin leader
    /\ a = "RefuseTransfer" => Older(pin[last'.s])

(* Which offers and downloads belong to an earlier incarnation. *)
BeginsShown ==
    [x \in DOMAIN TransferShown \cup DOMAIN MembersShown \cup {"older"} |->
        IF x = "older" THEN {s \in Replicas : Older(pin[s])}
        ELSE IF x \in DOMAIN MembersShown THEN MembersShown[x] ELSE TransferShown[x]]
=============================================================================
