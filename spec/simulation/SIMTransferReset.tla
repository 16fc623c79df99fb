-------------------------- MODULE SIMTransferReset --------------------------
(* The behaviours of TransferReset that can be replayed on the implementation.
   Besides the choices of ResetRecordDriven, this module makes these:
   - The journal receives the committed ops and its ops commit, because the
     leader stays, unless MayReplace allows otherwise.
   - What a power loss leaves of a chunk is durable.
   - A replica ignores other offers during a download.
   - The journal is compacted after a checkpoint, but not after the record that
     begins a reset.
   - An install keeps the intents that the replica has learned or found begun at
     boot. It takes no checkpoint until it has purged, for the oldest of them
     first. *)
EXTENDS MCTransferReset, ResetRecordDriven

VARIABLES
    kept,   \* chunks that are durable before SyncPiece
    told    \* the highest intent that the replica knows of

(* Whether a new leader may replace uncommitted ops. *)
MayReplace == FALSE

(* Fewer ops, for the smallest models. *)
FewOps    == {AppendOp(NoSession, 1)}
FewOffers == {x \in MCOffersFew : x.floor \in {0, x.n}}

(* For random behaviours: also auto-commits, and a floor that is 0 or near the
   snapshot's op. Crashes, purges and installs wait for ops, and an offer lasts
   a while. *)
LongOps    == MCOps \cup {CommitOp(k1, 1)}
LongOffers == {x \in MCOffers : x.floor \in {0, x.n - 1, x.n + 1}}

Shaped == TRUE

LongShaped ==
    /\ last'.a \in {"ProcessCrash", "PowerLoss"} => ghost_crashes < Len(log)
    /\ last'.a = "ResetFrontier" => mem.applied > 0
    /\ last'.a = "StageManifest" => last.a # "DropTransfer" /\ mem.applied > 2 * ghost_installs
    /\ last'.a = "DropTransfer" => last.a # "StageManifest" /\ (stage.state # "no" => ~Newer(stage.x))
    /\ last'.a \in {"Answer", "RefuseTransfer"} => last.a \in {"Serve", "Materialize", "Filtered", "PurgeComplete"}

SimInit == TransferInit /\ DrivenInit /\ kept = 0 /\ told = 0

Drivable ==
    /\ Apart => ServesAtOnce
    /\ ItsWay
    /\ last'.a = "CommitElsewhere" => MayReplace \/ Begins(common', log) \/ Begins(log, common')
    /\ last'.a = "Cut" => ~Holds(Len(log))
    /\ last'.a = "Journal" => Begins(log, common) \/ Begins(common, log)
    /\ last'.a = "PowerLoss" => stage'.got >= kept /\ <<disk', stage', root'>> # <<disk, stage, root>>
    /\ last'.a = "RefuseTransfer" => stage = NoStage
    /\ last'.a = "Compact" => disk.ckpt.resetting = 0
    /\ last'.a = "Checkpoint" => told <= mem.settled
    /\ (last'.a = "ResetFrontier" /\ told > mem.gen) => last'.g = told

(* The request for the implementation, and the state that it must show. *)
SimShown ==
    [log |-> log, up |-> up, mem |-> mem, work |-> work, disk |-> disk, undoable |-> undoable, finishing |-> finishing,
     found |-> found, cut |-> cut, common |-> common, first |-> first, root |-> root, stage |-> stage, kept |-> kept, told |-> told]

(* For MCReplayWeights: a purge would remove something. *)
HasMessages == mem.start < mem.end

(* Prints each state that TLC continues from, for the generator of behaviours. *)
Taken == TRUE

SimNext ==
    /\ Taken
    /\ \/ TransferNext
       \/ \E q \in SimReads : MayStep /\ Answer(q) /\ UNCHANGED transfer
    /\ Drivable
    /\ Shaped
    /\ DrivenNext
    /\ kept' =
        CASE stage'.x = NoOffer \/ stage'.synced -> 0
          [] last'.a = "PowerLoss" -> stage'.got
          [] OTHER -> kept
    /\ told' =
        CASE last'.a = "ResetFrontier" -> Max(told, last'.g)
          [] last'.a = "Boot" -> IF disk.ckpt.resetting > disk.reset.g THEN disk.ckpt.resetting ELSE told
          [] last'.a \in {"ProcessCrash", "PowerLoss"} -> 0
          [] OTHER -> told

(* Counterexamples must do harm, so the snapshot must not be empty. *)
Led == last'.a = "StageManifest" => Chunks(last'.x) > 0

(* Witnesses must do no harm, which two floors of one generation would. *)
LedShowing == (up' # "down" /\ stage'.x # NoOffer /\ stage'.x.g = mem'.gen) => stage'.x.floor = mem'.boundary

SimSpec == SimInit /\ [][SimNext]_<<all, driven, kept, told>>

(* The view counts no crashes; see SIMResetRecord. *)
SimView == <<store, transfer, driven, kept, told, ghost_crashes>>
=============================================================================
