-------------------------- MODULE TraceResetRecord --------------------------
(* Validates one replica's events against ResetRecord and TransferReset, in the
   same way as TraceOrdered.

   Further event fields: in a Journal event, `does` is the op and n the number
   of elections so far; l is the last op of the journal; x is a generation whose
   reset has begun but is not recorded; u is 1 for an inferred step. A crash
   carries the fields of the next Boot. In a StageManifest, g and b are the
   snapshot's generation and floor, l is the last op that the replica's log
   shares with it, and o selects the entry of TraceLogs with the ops above that
   floor. Those ops are taken from a replica with the same floor, because an
   op's effect depends on its generation. *)
EXTENDS TransferReset, TraceData, TraceShortcut

VARIABLES piece, cursor

(* Replacements for operators of ResetRecord. *)
TraceProposed(o) == log     \* a proposal enters the journal only with a Journal event
TraceMayCut      == TRUE
TraceForeign(d)  == FALSE   \* a piece ends where op numbers restart

(* Replacements for operators of TransferReset. *)
TraceReached(n)  == TRUE    \* TraceResetRecordGroup checks which ops are committed
TraceHolds(n)    == FALSE   \* the steps compare the snapshot's op with E.l instead
TraceAgreed(n)   == [j \in 1 .. n |-> OtherOp]   \* ops that a snapshot covers are never read
TraceOffered(x)  == Made(x, [j \in x.floor + 1 .. x.n |-> TraceLogs[piece][x.ops][j - x.floor]])

(* The events of this piece, and the current event. *)
Events == TracePieces[piece]
E      == Events[cursor]

(* The current event is the last of the whole piece, not only of this part. *)
AtEnd == cursor = Len(Events) /\ ~TraceGoesOn[piece]

(* The purge records on the disk when the piece begins. They are zero unless op
   numbers have restarted. The floor survives such a restart only under
   KeepFloor; otherwise it was dropped before the first boot. *)
InitialRecords == TraceStarts[piece][1]

FirstPartInit ==
    /\ log = [n \in 1 .. TraceFirst |-> OtherOp]
    /\ up = "down"
    /\ mem = NoState
    /\ work = NoWork
    /\ held = <<>>
    /\ disk = [BlankDisk EXCEPT !.ckpt.applied = TraceFirst, !.done = InitialRecords.done,
                                !.reset = [g |-> InitialRecords.g,
                                           floor |-> IF KeepFloor THEN InitialRecords.floor ELSE 0]]
    /\ last = [a |-> "Init"]
    /\ ghost_reset = disk.reset
    /\ ghost_top = InitialRecords.done
    /\ ghost_owed = <<>>
    /\ ghost_seqs = 0
    /\ ghost_crashes = 0
    /\ common = <<>>
    /\ first = TraceFirst
    /\ stage = NoStage
    /\ root = [n |-> 0, there |-> "yes"]
    /\ ghost_installs = 0

(* A long piece is validated in parts, one per TLC run. TLC prints this state at
   the end of a part, and the next part reads it from TraceCarried. *)
TraceState == [log |-> log, up |-> up, mem |-> mem, disk |-> disk, work |-> work,
               held |-> held, last |-> last, ghost_reset |-> ghost_reset,
               ghost_top |-> ghost_top, ghost_owed |-> ghost_owed,
               ghost_seqs |-> ghost_seqs, ghost_crashes |-> ghost_crashes,
               common |-> common, first |-> first, stage |-> stage, root |-> root,
               ghost_installs |-> ghost_installs]

CarriedInit(s) ==
    /\ log = s.log
    /\ up = s.up
    /\ mem = s.mem
    /\ disk = s.disk
    /\ work = s.work
    /\ held = s.held
    /\ last = s.last
    /\ ghost_reset = s.ghost_reset
    /\ ghost_top = s.ghost_top
    /\ ghost_owed = s.ghost_owed
    /\ ghost_seqs = s.ghost_seqs
    /\ ghost_crashes = s.ghost_crashes
    /\ common = s.common
    /\ first = s.first
    /\ stage = s.stage
    /\ root = s.root
    /\ ghost_installs = s.ghost_installs

TraceInit ==
    /\ piece \in DOMAIN TracePieces
    /\ cursor = 1
    /\ IF TraceCarried[piece] = <<>> THEN FirstPartInit
       ELSE \E i \in DOMAIN TraceCarried[piece] : CarriedInit(TraceCarried[piece][i])

AtEvent(a)      == cursor <= Len(Events) /\ E.a = a
UnchangedCursor == UNCHANGED <<piece, cursor>>

(* The current event has action a, and the step consumes it. *)
IsEvent(a) ==
    /\ AtEvent(a)
    /\ cursor' = cursor + 1
    /\ UNCHANGED piece

UnchangedTransfer == UNCHANGED transfer

(* The state after the step is the one that the event reports. *)
StateMatches ==
    /\ mem'.applied = E.ap
    /\ mem'.start = E.st
    /\ mem'.end = E.en

StateAndGenMatch == StateMatches /\ mem'.gen = E.g

(* An op that has the effect that event e reports; see TraceOrdered. *)
OpOf(e) ==
    CASE e.k = "append" -> AppendOp(NoSession, e.n)
      [] e.k = "store"  -> StoreOp(e.key, -1, e.o)
      [] e.k = "delete" -> DeleteOp(e.key)
      [] e.k = "other"  -> OtherOp

(* Effect f is the one that event e reports. *)
EffectMatches(e, f) ==
    CASE e.k = "append"  -> f = [k |-> "append", base |-> e.o, n |-> e.n]
      [] e.k = "store"   -> f = [k |-> "store", key |-> e.key, o |-> e.o]
      [] e.k = "delete"  -> f = [k |-> "delete", key |-> e.key]
      [] e.k = "advance" -> f = [k |-> "advance", o |-> e.o]
      [] e.k = "other"   -> f = NoEffect

(* Truncates the journal before the current event is consumed: either a later
   leader overwrites the ops from E.op on, or a crash loses those above E.l. *)
TakeCut ==
    /\ cursor <= Len(Events)
    /\ \/ E.a = "Journal" /\ E.n > 1 /\ Cut(E.op - 1)
       \/ E.a \in {"ProcessCrash", "PowerLoss"} /\ Cut(E.l)
    /\ UnchangedCursor

TakeJournal ==
    /\ IsEvent("Journal")
    /\ E.op = Len(log) + 1
    /\ Journal(E.does)
    /\ E.u = 0 => StateAndGenMatch    \* a write inferred from the next Boot reports no state

TakeFiltered ==
    /\ IsEvent("Filtered")
    /\ Filtered(E.op)
    /\ StateAndGenMatch

TakeMaterialize ==
    /\ IsEvent("Materialize")
    /\ Materialize(E.op)
    /\ EffectMatches(E, last'.e)
    /\ StateAndGenMatch

(* Outside a purge, a checkpoint that repeats the last one changes nothing. *)
TakeCheckpoint ==
    /\ IsEvent("Checkpoint")
    /\ IF Running /\ work.step = "none" /\ E.op = disk.ckpt.applied /\ disk.ckpt.resetting = 0
       THEN UNCHANGED vars
       ELSE Checkpoint(E.op)
    /\ StateAndGenMatch

(* Requests that the previous purge held back are released before a new purge
   begins. *)
TakeResetFrontier ==
    /\ IsEvent("ResetFrontier")
    /\ held = <<>> \/ Resetting
    /\ ResetFrontier(E.g)
    /\ E.op = work'.floor
    /\ StateMatches

(* The event belongs to the purge in progress. *)
PurgeMatches == work.g = E.g /\ work.floor = E.op

TakeUnlinkSegments ==
    /\ IsEvent("UnlinkSegments")
    /\ UnlinkSegments
    /\ PurgeMatches
    /\ StateMatches

TakeSyncSegments ==
    /\ IsEvent("SyncSegments")
    /\ SyncSegments
    /\ PurgeMatches
    /\ StateMatches

TakeResetRecord ==
    /\ IsEvent("ResetRecord")
    /\ ResetRecord(E.g, E.op)
    /\ StateAndGenMatch

(* The keys whose bookmark file has entries. *)
KeysWithFiles == {k \in Keys : disk.files[k].es # <<>>}

(* One event reports the removal of all bookmark files. ResetRecord removes them
   one by one, so the cursor moves only when none is left. *)
TakeUnlinkBookmarks ==
    \/ /\ AtEvent("UnlinkBookmarks")
       /\ KeysWithFiles # {}
       /\ UnlinkBookmarks(CHOOSE k \in KeysWithFiles : TRUE)
       /\ UnchangedCursor
    \/ /\ IsEvent("UnlinkBookmarks")
       /\ Cleaning
       /\ KeysWithFiles = {}
       /\ UNCHANGED vars
       /\ PurgeMatches
       /\ StateMatches

TakeSyncBookmarks ==
    /\ IsEvent("SyncBookmarks")
    /\ SyncBookmarks
    /\ PurgeMatches
    /\ StateMatches

TakePurgeComplete ==
    /\ IsEvent("PurgeComplete")
    /\ PurgeMatches
    /\ PurgeComplete(E.g)
    /\ StateAndGenMatch

TakeStepFails ==
    /\ IsEvent("StepFails")
    /\ StepFails
    /\ StateAndGenMatch

TakeSyncFails ==
    /\ IsEvent("SyncFails")
    /\ RetrySync
    /\ SyncFails
    /\ StateAndGenMatch

TakeRecordNotSynced ==
    /\ IsEvent("RecordNotSynced")
    /\ RecordNotSynced(E.g)
    /\ StateMatches

TakeRetryPurge ==
    /\ IsEvent("RetryPurge")
    /\ RetryPurge(E.g)
    /\ StateMatches

TakeHold ==
    /\ IsEvent("Hold")
    /\ Hold(OpOf(E))

TakeRelease ==
    /\ IsEvent("Release")
    /\ held # <<>>
    /\ Head(held) = OpOf(E)
    /\ Release

TakeRefuse ==
    /\ IsEvent("Refuse")
    /\ held # <<>>
    /\ Head(held) = OpOf(E)
    /\ Refuse

TakeProcessCrash ==
    /\ IsEvent("ProcessCrash")
    /\ Len(log) <= E.l
    /\ LET es == disk.segs.es
       IN CrashLeaving(IF TracePolicies[piece].buffered
                       THEN Max(disk.segs.synced, Cardinality({j \in DOMAIN es : es[j].op <= E.f}))
                       ELSE Len(es))

(* Op numbers restart. This is the last event of a piece; later events form a
   new piece. *)
TakeBeginSequence ==
    /\ IsEvent("BeginSequence")
    /\ AtEnd
    /\ BeginSequence

(* The purge marker that a Boot on disk d reports as its kind. *)
MarkerKind(d) ==
    IF d.reset.g > d.done THEN "begun" ELSE IF d.reset.g = 0 THEN "none" ELSE "complete"

(* The number of bookmarks that a boot loads from disk d, as of op n. *)
BookmarkCount(d, n) == Cardinality({k \in Keys : Loaded(d, n)[k].o # -1})

(* File f after a power loss: it keeps its synced entries and those up to the
   front. *)
TruncatedToFront(f) ==
    LET n == Max(f.synced, Cardinality({j \in DOMAIN f.es : f.es[j].op <= E.f}))
    IN [es |-> SubSeq(f.es, 1, n), synced |-> n]

(* The next Boot reports the highest surviving op (see TraceOrdered), the purge
   records and the number of bookmarks, which together determine what was lost.
   Unlinked bookmark files are restored only if that number requires it. During
   a reset the number is not used, because the checkpoint may cover unsynced
   bookmarks. *)
TakePowerLoss ==
    /\ IsEvent("PowerLoss")
    /\ Len(log) <= E.l
    /\ LET undone == Undone(disk)
           d == IF undone.reset.g = E.g /\ MarkerKind(undone) = E.k /\ undone.ckpt.applied = E.ap
                THEN undone ELSE Durable(disk)
           kept == [k \in Keys |-> TruncatedToFront(disk.files[k])]
           restored == [k \in Keys |-> IF disk.back[k] = <<>> THEN kept[k]
                                       ELSE [es |-> disk.back[k], synced |-> Len(disk.back[k])]]
           staysUnlinked == E.k = "begun" \/ E.x > 0
                            \/ BookmarkCount([d EXCEPT !.files = kept], d.ckpt.applied) = E.n
       IN PowerLossLeaving(d, TruncatedToFront(disk.segs), IF staysUnlinked THEN kept ELSE restored)

TakeBoot ==
    /\ IsEvent("Boot")
    /\ Boot(E.ap)
    /\ E.k = MarkerKind(disk)
    /\ E.op = mem'.boundary
    /\ E.l = Len(log)
    /\ E.k # "begun" => E.f \in {0, Front(disk')}
    /\ E.x = 0 => E.n = Cardinality({k \in Keys : mem'.bm[k].o # -1})
    /\ E.x = IF disk.ckpt.resetting > disk.reset.g THEN disk.ckpt.resetting ELSE 0
    /\ StateAndGenMatch

TakeServe ==
    /\ IsEvent("Serve")
    /\ Serve
    /\ StateAndGenMatch

TakeCompact ==
    /\ IsEvent("Compact")
    /\ Compact(E.op)
    /\ StateAndGenMatch

(* The replica's journal matches the snapshot up to op E.l, which includes every
   op that the replica has applied. *)
TakeStageManifest ==
    /\ IsEvent("StageManifest")
    /\ E.op > E.l
    /\ E.l \in mem.applied .. Len(log)
    /\ StageManifest([n |-> E.op, g |-> E.g, floor |-> E.b, ops |-> E.o])
    /\ StateMatches

(* One event stands for all chunks, their fsyncs and the remaining files. *)
TakeStageState ==
    /\ IsEvent("StageState")
    /\ Running
    /\ stage.x.n = E.op
    /\ stage.state = "no"
    /\ Staging([x |-> stage.x, got |-> Chunks(stage.x), synced |-> TRUE, state |-> "yes"])
    /\ UNCHANGED last
    /\ StateAndGenMatch

TakeCommitInstall ==
    /\ IsEvent("CommitInstall")
    /\ E.op > E.l
    /\ stage.x.n = E.op
    /\ stage.x.g = E.g
    /\ CommitInstall(stage.x)

TakeDropTransfer ==
    /\ IsEvent("DropTransfer")
    /\ stage.x.n = E.op
    /\ DropTransfer
    /\ StateAndGenMatch

(* The steps of ResetRecord, which leave TransferReset's variables unchanged. *)
TakeBaseStep ==
    \/ TakeCut
    \/ TakeJournal
    \/ TakeFiltered
    \/ TakeMaterialize
    \/ TakeCheckpoint
    \/ TakeResetFrontier
    \/ TakeUnlinkSegments
    \/ TakeSyncSegments
    \/ TakeResetRecord
    \/ TakeUnlinkBookmarks
    \/ TakeSyncBookmarks
    \/ TakePurgeComplete
    \/ TakeStepFails
    \/ TakeSyncFails
    \/ TakeRecordNotSynced
    \/ TakeRetryPurge
    \/ TakeHold
    \/ TakeRelease
    \/ TakeRefuse
    \/ TakeProcessCrash
    \/ TakePowerLoss
    \/ TakeBeginSequence
    \/ TakeBoot
    \/ TakeServe

(* These events change nothing on this replica's disk. They must still come from a
   running replica, and report its state. *)
TakeReport ==
    /\ \E a \in {"OfferTransfer", "RefuseTransfer", "ReclaimOld"} : IsEvent(a)
    /\ Running
    /\ UNCHANGED all
    /\ StateMatches
    /\ E.g = mem.gen \/ E.a = "OfferTransfer"    \* an offer has the snapshot's generation

TraceNext ==
    \/ TakeReport
    \/ TakeBaseStep /\ UnchangedTransfer
    \/ TakeCompact
    \/ TakeStageManifest
    \/ TakeStageState
    \/ TakeCommitInstall
    \/ TakeDropTransfer

(* Each state has at most one successor, so the piece and cursor identify it,
   except that truncating the journal and unlinking a file do not move the
   cursor. *)
TraceView == <<piece, cursor, Len(log), KeysWithFiles>>

TraceSpec == TraceInit /\ [][Steps(TraceNext)]_<<all, piece, cursor>>

-----------------------------------------------------------------------------
(* An invariant that always holds and only prints: DONE when a piece or part is
   accepted, and otherwise the cursor. TraceGoesOn is TRUE
   for a piece that has a further part. *)
Consumed ==
    IF cursor > Len(Events)
    THEN PrintT(<<"DONE", piece, IF TraceGoesOn[piece] THEN ToString(TraceState) ELSE "">>)
    ELSE PrintT(<<"STEP", piece, cursor>>)

(* The actions of the specification that are enabled, whatever the next event
   is, for any op, bookmark or snapshot. Some guards are restated; see
   TraceOrdered. *)
Enabled ==
    LET If(b, name) == IF b THEN {name} ELSE {}
        n == mem.applied + 1
    IN If(ENABLED Boot(disk.ckpt.applied), "Boot")
       \cup If(ENABLED ProcessCrash, "ProcessCrash")
       \cup If(ENABLED PowerLossLeaving(Durable(disk), disk.segs, disk.files), "PowerLoss")
       \cup If(AtEnd /\ ENABLED BeginSequence, "BeginSequence")
       \cup IF ~Running THEN {} ELSE
            If(ENABLED Journal(OtherOp), "Journal")
            \cup If(ENABLED Filtered(n), "Filtered")
            \cup If(ENABLED Materialize(n), "Materialize")
            \cup If(ENABLED Checkpoint(mem.applied), "Checkpoint")
            \cup If(ENABLED ResetFrontier(mem.gen + 1), "ResetFrontier")
            \cup If(ENABLED UnlinkSegments, "UnlinkSegments")
            \cup If(ENABLED SyncSegments, "SyncSegments")
            \cup If(ENABLED ResetRecord(work.g, work.floor), "ResetRecord")
            \cup If(Cleaning, "UnlinkBookmarks")   \* even if there is no file
            \cup If(ENABLED SyncBookmarks, "SyncBookmarks")
            \cup If(ENABLED PurgeComplete(work.g), "PurgeComplete")
            \cup If(ENABLED StepFails, "StepFails")
            \cup If(RetrySync /\ ENABLED SyncFails, "SyncFails")
            \cup If(ENABLED RecordNotSynced(IF work.step = "none" THEN mem.gen + 1 ELSE work.g), "RecordNotSynced")
            \cup If(ENABLED RetryPurge(mem.gen), "RetryPurge")
            \cup If(ENABLED Hold(OtherOp), "Hold")
            \cup If(ENABLED Release, "Release")
            \cup If(ENABLED Refuse, "Refuse")
            \cup If(ENABLED DropFloor, "DropFloor")
            \cup If(ENABLED Serve, "Serve")
            \cup If(ENABLED Compact(CompactTo), "Compact")
            \cup If(ENABLED StageManifest([NoOffer EXCEPT !.n = n, !.g = mem.gen]), "StageManifest")
            \cup If(stage.x # NoOffer /\ stage.state = "no", "StageState")
            \cup If(stage.state = "yes" /\ held = <<>> /\ Newer(stage.x), "CommitInstall")
            \cup If(ENABLED DropTransfer, "DropTransfer")

(* Replaces Consumed when a rejected piece is run again. It prints each state
   from step TraceFrom on, with its enabled actions; the last one is the state
   before the rejected event. The field names appear in the validation
   report. *)
Told ==
    cursor < TraceFrom[piece] \/
    PrintT(<<"AT", piece, cursor,
             [up |-> up, now |-> mem, purge |-> work, pending |-> Pending, resetting |-> Resetting,
              disk |-> [applied |-> disk.ckpt.applied, start |-> disk.ckpt.start, end |-> disk.ckpt.end,
                        gen |-> disk.reset.g, boundary |-> disk.reset.floor, settled |-> disk.done,
                        kind |-> MarkerKind(disk),
                        marks |-> BookmarkCount(disk, disk.ckpt.applied)],
              journal |-> Len(log), dropped |-> first, front |-> Front(disk), stage |-> stage.x,
              held |-> IF held = <<>> THEN [k |-> "none"] ELSE Head(held),
              next |-> IF Running /\ mem.applied < Len(log) THEN log[mem.applied + 1] ELSE [k |-> "any"]],
             Enabled>>)
=============================================================================
