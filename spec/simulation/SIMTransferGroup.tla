--------------------------- MODULE SIMTransferGroup ---------------------------
(* The behaviours of TransferGroup that can be replayed on three replicas.
   Besides the choices of SIMOrderedGroup, this module makes these:
   - Only a leader that has applied every committed op offers, from a checkpoint
     that it takes for the purpose. It makes a new offer only after dropping the
     last, and drops its offer when it steps down.
   - An offer stays available until its sender purges or deletes records.
   - A replica receives either log entries or a snapshot. It takes no snapshot
     of an op in its journal, committed or not, and ignores other offers during
     a download.
   - After a restart or a change of leader, a download resumes if the same
     snapshot is offered again.
   - A replica abandons a download only if that snapshot or a newer one is still
     offered, or it has caught up.
   - A replica that cannot receive the log applies nothing, because its journal
     need not say which ops are committed.
   - Time passes only for a replica that has applied every committed op;
     otherwise it would consider itself stuck.
   - A replica that has installed the leader's snapshot receives the following
     ops before the leader compacts further.
   - A replica boots from its last checkpoint: that of its purge, of an offer,
     or of an install.

   To keep behaviours interesting, one replica at a time stays down until the
   log has moved on. A leader lasts a while, but may be lost or replaced when
   another replica could finish a half-sent snapshot, which that one then offers
   first. Only purges commit during the download of a current snapshot, and
   nothing is proposed while a lagging replica downloads. An available offer is
   dropped only if nobody downloads it and the log starts after it. Reads are
   rare. *)
EXTENDS TransferGroupShows, SIMOrderedGroup, MCTransferGroupDefects

VARIABLES
    saved,    \* per replica: the op of its last checkpoint
    shared,   \* per replica: a bound on the common prefix of its journal and the log
    live,     \* replicas that continue their download without a new offer
    owed      \* replicas that installed a snapshot of the current leader

simTransfer == <<saved, shared, live, owed>>

SimTransferInit ==
    /\ SimInit
    /\ TransferInit
    /\ saved = [r \in Replicas |-> 0]
    /\ shared = [r \in Replicas |-> 0]
    /\ live = {}
    /\ owed = {}

(* A journal that continues with dropped ops is only known to hold the applied
   ones. *)
SimHolds(r) == IF r \in stale THEN known[r] ELSE Max(held[r], known[r])
SimLacks(r) == Holds(r) < dropped

TransferOps ==
    {AppendOp(NoSession, 1), AppendOp(NoSession, 2), StoreOp(k1, 0, 0), CommitOp(k1, 1), AdvanceOp(1), OtherOp}

Quiet == \A q \in Replicas : pull[q] = NoPull

(* Some replica has the first half of a snapshot that r could also offer as
   leader. *)
HalfWith(r) ==
    /\ rep[r].applied = commit
    /\ \E q \in Replicas : pull[q] # NoPull /\ pull[q].got = 1 /\ pull[q].n = commit

SimMayAsk(g)   == g <= MaxIntent /\ (commit > 3 * g \/ ~Quiet)
SimMayLead(r)  == leader = {} \/ HalfWith(r) \/ (commit > floor + 1 /\ Quiet)
SimMayCrash(r) ==
    /\ ghost_crashes < MaxCrashes
    /\ Running = Replicas
    /\ \/ Len(log) > 3 * ghost_crashes /\ Quiet /\ \A q \in Replicas : ~Lacks(q)
       \/ r \in leader /\ \E q \in Replicas \ leader : HalfWith(q)
       \/ pull[r] # NoPull /\ pull[r].got = 1 /\ ghost_crashes < 3

(* The snapshot of s is available. *)
Offers(s) ==
    /\ s \in leader
    /\ pin[s] # NoOffer
    /\ rep[s].gen = pin[s].f.gen
    /\ rep[s].start = pin[s].f.start

(* Replica r would accept the snapshot of s now. *)
Takes(r, s) == Offers(s) /\ pin[s].n > shared[r]

Same(r, s) == pin[s].n = pull[r].n

(* A new leader can offer a snapshot that some replica has partly downloaded. *)
Resumable ==
    \E s \in leader, r \in Replicas :
        pin[s] = NoOffer /\ rep[s].applied = commit /\ pull[r] # NoPull /\ pull[r].n = commit

(* Whether a stopped replica may return. *)
MayReturn(r) == leader = {} \/ shared[r] < dropped \/ shared[r] + 3 < commit \/ \E q \in Running : Lacks(q)

(* The actions between replicas that do not involve the current leader. *)
SimBesides ==
    \/ last'.a \in {"StageManifest", "RefuseTransfer", "StageChunk", "CommitInstall"}
    \/ last'.a = "DropOffer" /\ last'.r \notin leader

(* The offer or download belongs to an earlier incarnation. *)
Older(x) == x.n > 0 /\ x.i < Incarnation

(* The replicas that still offer but no longer lead. *)
Over == {s \in Replicas : pin[s] # NoOffer /\ (s \notin leader \/ Older(pin[s]))}

TransferDrivable ==
    LET a == last'.a IN
    /\ Over # {} => (a = "DropOffer" /\ last'.r \in Over) \/ (a = "RefuseTransfer" /\ Older(pin[last'.s]))
    /\ a = "OfferTransfer" =>
        /\ last'.r \in leader
        /\ pin[last'.r] = NoOffer
        /\ \E r \in Replicas : shared[r] < commit
        /\ last'.n = commit
        /\ EmptyLeaderOverwrites \/ (rep[last'.r].applied = commit /\ rep[last'.r].applied >= top[last'.r])
    /\ a = "Compact" => \E s \in leader :
        /\ pin[s].n = last'.n
        /\ \A r \in owed : shared[r] >= last'.n
    /\ a = "StageManifest" => last'.r \notin leader /\ Takes(last'.r, last'.s)
    /\ a = "RefuseTransfer" /\ ~Older(pin[last'.s]) =>
        /\ last'.r \notin leader
        /\ Offers(last'.s)
        /\ pull[last'.r] = NoPull
        /\ last'.n <= known[last'.r]
        /\ last'.r \in owed => rep[last'.s].applied = commit
    /\ a = "StageChunk" => Offers(last'.s) /\ (last'.r \in live \/ Takes(last'.r, last'.s))
    /\ a = "CommitInstall" /\ ~Older(pull[last'.r]) =>
        /\ last'.n > shared[last'.r]
        /\ last'.r \in live \/ \E s \in leader : Takes(last'.r, s) /\ Same(last'.r, s)
    /\ a = "DropTransfer" /\ ~Older(pull[last'.r]) =>
        /\ rep[last'.r].up
        /\ leader # {}
        /\ \/ /\ pull[last'.r].n <= known[last'.r]
              /\ rep[last'.r].applied = commit \/ (last'.r \in live /\ pull[last'.r].got = 2)
           \/ \E s \in leader : Takes(last'.r, s) /\ (~Same(last'.r, s) \/ (pull[last'.r].got = 1 /\ \A q \in Running \ leader : ~HalfWith(q)))
    /\ a = "DropOffer" /\ last'.r \in leader =>
        /\ Running \ leader # {}
        /\ rep[last'.r].applied = commit
        /\ Offers(last'.r) => dropped = pin[last'.r].n /\ \A q \in Replicas : ~Same(q, last'.r)
    /\ a = "BecomeLeader" => pull[last'.r] = NoPull
    /\ a \in {"Materialize", "PurgeComplete", "PurgeDuplicate"} => ~Lacks(last'.r)
    /\ a = "Answer" => last.a \in {"Materialize", "PurgeComplete", "CommitInstall"} /\ \A r \in Replicas : ~Lacks(r)
    /\ a = "Commit" =>
        /\ ~Resumable
        /\ last'.o.k \in {"purge", "other"} \/ \A r \in Replicas : pull[r] # NoPull => pull[r].n < commit
    /\ a = "Propose" /\ last'.o # OtherOp => \A q \in Replicas : ~Lacks(q) \/ pull[q] = NoPull
    /\ a = "Boot" => last'.n = saved[last'.r]
    /\ a = "Boot" => MayReturn(last'.r)

TransferTrack ==
    LET a == last'.a IN
    /\ saved' =
         CASE a \in {"PurgeComplete", "OfferTransfer", "CommitInstall"} -> [saved EXCEPT ![last'.r] = last'.n]
           [] OTHER -> saved
    /\ shared' =
         CASE a \in {"Propose", "Reconcile"} -> [r \in Replicas |-> IF r \in leader THEN Len(log') ELSE shared[r]]
           [] a = "Commit" -> [r \in Replicas |-> IF r \in Running /\ ~Lacks(r) THEN Max(shared[r], last'.n) ELSE shared[r]]
           [] a = "BecomeLeader" -> [r \in Replicas |-> IF r = last'.r THEN Len(log') ELSE Min(shared[r], Len(log'))]
           [] a = "CommitInstall" -> [shared EXCEPT ![last'.r] = last'.n]
           [] OTHER -> [r \in Replicas |-> Max(shared[r], rep'[r].applied)]
    /\ live' =
         CASE a = "StageManifest" -> live \cup {last'.r}
           [] a = "StageChunk" -> live \cup {last'.r}
           [] a = "BecomeLeader" -> {}
           [] a \in {"ProcessCrash", "PowerLoss", "CommitInstall", "DropTransfer"} -> live \ {last'.r}
           [] OTHER -> live
    /\ owed' =
         CASE leader' # leader -> {}
           [] a = "CommitInstall" -> owed \cup {last'.r}
           [] OTHER -> owed

(* The total number of batches in the snapshot that a replica downloads. *)
Batches(f) == Cardinality({j \in DOMAIN f.segs : f.segs[j].base + f.segs[j].n > f.start})
Given(r) ==
    IF pull[r] = NoPull \/ Older(pull[r]) THEN [n |-> 0, got |-> 0, batches |-> 0]
    ELSE [n |-> pull[r].n, got |-> pull[r].got, batches |-> Batches(Carried(Newborn, SubSeq(log, 1, pull[r].n)))]

TransferShown ==
    [log |-> log, commit |-> commit, intent |-> intent, rep |-> ShownRep, leader |-> leader, floor |-> floor, due |-> Due,
     lacking |-> {r \in Replicas : Lacks(r)}, known |-> known,
     offered |-> [s \in Replicas |-> pin[s].n], given |-> [r \in Replicas |-> Given(r)]]

TransferStep ==
    /\ \/ TransferNext
       \/ \E r \in Replicas :
            /\ \/ BecomeLeader(r, Len(log) - commit)
               \/ BecomeLeader(r, held[r] - commit)
               \/ Boot(r, saved[r])
            /\ UNCHANGED <<transfer, counts>>
    /\ Drivable
    /\ TransferDrivable
    /\ Track
    /\ TransferTrack

SimTransferNext == Taken /\ TransferStep

SimTransferSpec == SimTransferInit /\ [][SimTransferNext]_<<all, sim, simTransfer>>

SimTransferView == <<transfer, sim, simTransfer>>

(* For models with a defect: the receiver cannot get the log, each half of the
   snapshot has messages, and the client of a transferred op retries. If one
   replica is down, the second half comes from another. Everything else waits:
   clients send one request at a time and before any offer, and a follower
   applies ops only while another downloads what it could offer. *)
LedTransferOps == {AppendOp(IF SessionsNotTransferred THEN c1 ELSE NoSession, 1), OtherOp}
LedMayLead(r)  == leader = {}
LedMayCrash(r) == SimMayCrash(r) /\ pull[r] = NoPull /\ (r \in leader => HalfWith(r))
SimTransferLed ==
    LET a == last'.a IN
    /\ Led
    /\ a # "DropTransfer"
    /\ a = "Propose" /\ last'.o # OtherOp =>
        /\ \A s \in Replicas : pin[s] = NoOffer
        /\ SessionsNotTransferred \/ (Len(log) = commit /\ \A r \in leader : rep[r].applied = commit)
    /\ a \in Applying => last'.r \in leader \/ \E q \in Replicas \ {last'.r} : pull[q] # NoPull /\ pull[q].got = 1
    /\ a = "StageManifest" => Lacks(last'.r)
    /\ a = "StageChunk" => IF last'.j = 1 THEN SessionsNotTransferred \/ Given(last'.r).batches > 1
                          ELSE Running = Replicas \/ last'.r \notin live
    /\ SessionsNotTransferred /\ a = "CommitInstall" => AppendOp(c1, 1) \in {log[n] : n \in last'.n + 1 .. Len(log)}
=============================================================================
