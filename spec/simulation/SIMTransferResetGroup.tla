------------------------ MODULE SIMTransferResetGroup ------------------------
(* The behaviours of TransferResetGroup that can be replayed on three replicas.
   Besides the choices of SIMResetRecordGroup, this module makes these:
   - Only the leader offers, from a checkpoint that it takes for the purpose. It
     makes a new offer after dropping the last: when it purges, deletes records
     or is elected again, when many ops commit without a request, or during a
     replica's slow boot.
   - A replica receives no log entries during a download, and abandons it only
     if it has purged further.
   - After an install the journal starts at the snapshot, so that replica can
     lead only peers that need no earlier op.

   There are no crashes or elections during a download; SIMTransferReset and
   SIMTransferGroup cover them. To keep behaviours interesting, a leader lasts a
   while and does not purge before its offer is taken, a lagging replica waits
   for that offer, and purges follow other ops. *)
EXTENDS TransferResetGroup, SIMResetRecordGroup, MCTransferResetGroupDefects

VARIABLES
    offering,  \* the leader has a snapshot available
    begins     \* per replica: the op after which its journal starts

simTransfer == <<offering, begins>>

SimTransferInit ==
    /\ SimInit
    /\ TransferInit
    /\ offering = FALSE
    /\ begins = [r \in Replicas |-> 0]

Quiet == \A r \in Replicas : pull[r] = NoOffer

TransferDrivable ==
    LET a == last'.a IN
    /\ a = "OfferTransfer" =>
        /\ last'.r = leader
        /\ ~offering
        /\ commit >= first
        /\ \E r \in Replicas : rep[r].held < commit
    /\ a = "StageManifest" =>
        /\ offering
        /\ last'.s = leader
        /\ last'.r \notin stale
    /\ a = "DropTransfer" => ~Newer(last'.r, pull[last'.r])
    /\ a \in {"Receive", "Apply"} => pull[last'.r] = NoOffer
    /\ a = "Receive" => last'.r \in stale \/ rep[last'.r].held >= commit
    /\ a = "PurgeLocally" /\ last'.r = leader => ~offering \/ ~Quiet
    /\ a = "RequestPurge" => commit > 3 * intent
    /\ a \in {"ProcessCrash", "PowerLoss", "BecomeLeader"} => Quiet
    /\ a = "BecomeLeader" => commit > first + 1 \/ ~rep[leader].up
    /\ a = "BecomeLeader" => \A r \in Replicas : rep[r].held >= begins[last'.r]

TransferTrack ==
    /\ offering' =
         CASE last'.a = "OfferTransfer" -> TRUE
           [] last'.a = "Boot" \/ leader' # leader \/ pin'[leader] = NoOffer \/ commit' > pin'[leader].n + 2 -> FALSE
           [] pin'[leader] # NoOffer /\ rep'[leader].start > pin'[leader].f.start -> FALSE
           [] OTHER -> offering
    /\ begins' = IF last'.a = "CommitInstall" THEN [begins EXCEPT ![last'.r] = last'.n] ELSE begins

TransferReaches(r) == rep[r].held >= commit

TransferLots ==
    CASE last'.a = "OfferTransfer" -> 8
      [] last'.a \in {"StageManifest", "CommitInstall", "DropTransfer"} -> 12
      [] last'.a = "PurgeLocally" /\ pull[last'.r] # NoOffer -> 6
      [] OTHER -> DrawnLots

TransferShown ==
    [log |-> log, commit |-> commit, leader |-> leader, intent |-> intent, rep |-> rep, first |-> first, stale |-> stale,
     given |-> [r \in Replicas |-> [n |-> pull[r].n]]]

SimTransferNext ==
    /\ Taken
    /\ \/ TransferNext
       \/ ProposeEmpty /\ UNCHANGED transfer
    /\ Drivable
    /\ TransferDrivable
    /\ \E lot \in 1 .. Lots : Track
    /\ TransferTrack

SimTransferSpec == SimTransferInit /\ [][SimTransferNext]_<<all, first, stale, still, simTransfer>>
SimTransferView == <<transfer, first, stale, still, simTransfer>>
=============================================================================
