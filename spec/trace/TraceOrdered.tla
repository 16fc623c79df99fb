---------------------------- MODULE TraceOrdered ----------------------------
(* Validates one replica's events against Ordered and Transfer.

   TraceData holds many pieces, each the events of one replica. An initial state
   picks one, and `cursor` is the index of its current event. A step TakeX
   consumes an event X: it performs the specification's action X with the
   event's parameters, and must reach the state that the event reports. A piece
   is accepted if the cursor passes its end, which Consumed prints; there is no
   property to violate. The .cfg file substitutes operators such as TraceOffered
   for those of the specification.

   Event fields: a is the action; op, g, key, o, n and k are op, gen, key,
   offset, count and kind in docs/traces.md; ap, st, en and usually g are the
   applied op, start, end and generation after the step; q is the generation
   that a purge op requested; f is the front, the highest op that a boot finds
   on the disk. For an install, l is the last op that the replica's log shares
   with the snapshot, and g and b are the snapshot's generation and boundary.

   Ops that the replica never received enter the log when it starts to download
   a snapshot that covers them (CommitElsewhere). TraceLogs holds those ops, and
   the snapshot must equal their result. *)
EXTENDS Transfer, TraceData, TraceDiscard, TraceShortcut

VARIABLES piece, cursor

(* Traces are not checked against the client contract, so no history is kept. *)
TraceRemember(hist, n, o)     == hist
TraceSeen(hist, n, o, before) == before

(* The events of this piece, and the current event. *)
Events == TracePieces[piece]
E      == Events[cursor]

(* A snapshot is computed only when it is installed, so `peers` is not needed. *)
TraceFollow == UNCHANGED peers

(* A peer's snapshot p after ops n to m. The range is split in halves to keep
   the recursion shallow. Binding q makes TLC evaluate the first half at once; as an
   argument it would be evaluated lazily, in a chain as deep as the log. *)
RECURSIVE PeerUpTo(_, _, _)
PeerUpTo(p, n, m) ==
    IF n > m THEN p
    ELSE IF n = m THEN PeerAfter(p, n, log[n])
    ELSE LET half == (n + m) \div 2
         IN CHOOSE r \in {PeerUpTo(q, half + 1, m) : q \in {PeerUpTo(p, n, half)}} : TRUE

TraceOffered(n) ==
    PeerUpTo([m |-> FreshState(TraceFirst, 0, 0), segs |-> <<>>, bms |-> <<>>], TraceFirst + 1, n)

FirstPartInit ==
    /\ discard = NoDiscard
    /\ TransferInit

(* A long piece is validated in parts, one per TLC run. TLC prints this state at
   the end of a part, and the next part reads it from TraceCarried. *)
TraceState == [discard |-> discard, log |-> log, up |-> up, mem |-> mem, cleanup |-> cleanup, disk |-> disk, last |-> last,
               ghost_hist |-> ghost_hist, ghost_last |-> ghost_last,
               ghost_top |-> ghost_top, ghost_found |-> ghost_found,
               ghost_crashes |-> ghost_crashes, peers |-> peers, journal |-> journal,
               stage |-> stage, root |-> root, ghost_installs |-> ghost_installs]

CarriedInit(s) ==
    /\ discard = s.discard
    /\ log = s.log
    /\ up = s.up
    /\ mem = s.mem
    /\ cleanup = s.cleanup
    /\ disk = s.disk
    /\ last = s.last
    /\ ghost_hist = s.ghost_hist
    /\ ghost_last = s.ghost_last
    /\ ghost_top = s.ghost_top
    /\ ghost_found = s.ghost_found
    /\ ghost_crashes = s.ghost_crashes
    /\ peers = s.peers
    /\ journal = s.journal
    /\ stage = s.stage
    /\ root = s.root
    /\ ghost_installs = s.ghost_installs

TraceInit ==
    /\ piece \in DOMAIN TracePieces
    /\ cursor = 1
    /\ IF TraceCarried[piece] = <<>> THEN FirstPartInit
       ELSE \E i \in DOMAIN TraceCarried[piece] : CarriedInit(TraceCarried[piece][i])

(* The current event is the successful reply to a read. *)
IsRead == E.a = "Answer" /\ E.k \in {"poll", "get-bookmark", "list-offsets"}

(* The current event has action a, and the step consumes it. *)
IsEvent(a) ==
    /\ cursor <= Len(Events)
    /\ E.a = a
    /\ cursor' = cursor + 1
    /\ UNCHANGED piece

(* The state after the step is the one that the event reports. *)
StateMatches ==
    /\ mem'.applied = E.ap
    /\ mem'.start = E.st
    /\ mem'.end = E.en

StateAndGenMatch == StateMatches /\ mem'.gen = E.g

(* No client sees the offsets during the cleanup of a purge in place, and no op
   depends on them. An event may therefore report those that follow the purge. *)
StateOrPurgedMatches ==
    IF Cleaning' /\ E.st = 0 /\ E.en = 0 THEN mem'.applied = E.ap ELSE StateMatches

(* An op that has the effect that event e reports. The event does not give the
   request, so a store and an auto-commit both become a store of the resulting
   offset, and every op without effect becomes OtherOp. *)
OpOf(e) ==
    CASE e.k = "append"  -> AppendOp(NoSession, e.n)
      [] e.k = "store"   -> StoreOp(e.key, -1, e.o)
      [] e.k = "delete"  -> DeleteOp(e.key)
      [] e.k = "advance" -> AdvanceOp(e.o)
      [] e.k = "other"   -> OtherOp

(* Effect f is the one that event e reports. *)
EffectMatches(e, f) ==
    CASE e.k = "append"  -> f = [k |-> "append", base |-> e.o, n |-> e.n]
      [] e.k = "store"   -> f = [k |-> "store", key |-> e.key, o |-> e.o]
      [] e.k = "delete"  -> f = [k |-> "delete", key |-> e.key]
      [] e.k = "advance" -> f = [k |-> "advance", o |-> e.o]
      [] e.k = "other"   -> f = NoEffect

(* Here and below, Transfer!Beside updates Transfer's variables for a step of
   Ordered. *)
TakeMaterialize ==
    /\ IsEvent("Materialize")
    /\ Materialize(E.op, OpOf(E))
    /\ EffectMatches(E, last'.e)
    /\ StateAndGenMatch
    /\ Beside

TakePurgeBegin ==
    /\ IsEvent("PurgeBegin")
    /\ PurgeBegin(E.op, E.g)
    /\ StateMatches
    /\ Beside

(* In place, the event PurgeSwitch also stands for the cleanup. These steps take it
   without consuming the event, with one unlink and one fsync for each
   subdirectory. *)
TraceFileSizes(k) == {Len(Using[k])}

TakeCleanup ==
    /\ Cleaning /\ ~Cleaned
    /\ cursor <= Len(Events)
    /\ E.a = "PurgeSwitch"
    /\ LET k == CHOOSE x \in Subdirs \ cleanup.synced : TRUE IN Unlink(k) \/ SyncDir(k)
    /\ Beside
    /\ UNCHANGED <<piece, cursor>>

TakePurgeSwitch ==
    /\ IsEvent("PurgeSwitch")
    /\ PurgeSwitch(E.op, E.g)
    /\ StateOrPurgedMatches
    /\ Beside

TakePurgeComplete ==
    /\ IsEvent("PurgeComplete")
    /\ PurgeComplete(E.op, E.g)
    /\ E.b \in {0, E.op}
    /\ StateAndGenMatch
    /\ Beside

(* A purge whose precondition fails is also reported as PurgeDuplicate. It
   settles its intent without starting a generation. *)
TakePurgeDuplicate ==
    /\ IsEvent("PurgeDuplicate")
    /\ Running
    /\ IF E.q <= mem.settled THEN E.g \in {mem.gen, E.q} /\ PurgeDuplicate(E.op, E.q)
       ELSE E.g = E.q /\ Materialize(E.op, SettleOp(E.q))
    /\ StateMatches
    /\ Beside

(* A checkpoint that repeats the last one changes nothing. *)
TakeCheckpoint ==
    /\ IsEvent("Checkpoint")
    /\ IF MayWrite /\ E.op = Using.ckpt.applied THEN UNCHANGED vars ELSE Checkpoint(E.op)
    /\ StateAndGenMatch
    /\ Beside

(* No power loss in a trace undoes a removal, so the directory's contents are dropped. *)
TraceRemoveDir(d, g) == [d EXCEPT !.dirs = [h \in DOMAIN @ \ {g} |-> @[h]], !.gone = @ \cup {g}]

(* The event gives the generation of a removed file. The first removal in an old
   generation counts as the removal of its whole directory, and later ones are
   stuttering steps of Ordered. So is the removal of a segment of the current
   generation, which must lie below the checkpoint's start offset or cut. *)
TakeReclaim ==
    /\ IsEvent("Reclaim")
    /\ MayWrite
    /\ IF E.g = mem.gen THEN LET start == Max(Using.ckpt.start, DiscardedBelow(mem)) IN 0 < start /\ E.o <= start /\ UNCHANGED vars
       ELSE IF E.g \in Directories(disk) /\ disk.marker.st = "complete" THEN Reclaim(E.g)
       ELSE E.g < mem.gen /\ (E.g \in DOMAIN disk.dirs \/ E.g \in disk.gone) /\ UNCHANGED vars
    /\ StateMatches
    /\ UNCHANGED <<peers, transfer, ghost_installs>>

(* The number of entries at or below the front, which is the highest op that the
   next Boot finds on the disk. *)
UpToFront(entries) == Cardinality({j \in DOMAIN entries : entries[j].op <= E.f})

(* A process crash loses writes only if the replica buffers them; it then keeps
   the synced entries and those up to the front. A replica with a store buffers
   its messages. The front does not count the store's contents, because a boot
   does not wait for the store. *)
TakeProcessCrash ==
    /\ IsEvent("ProcessCrash")
    /\ LET f == disk.dirs[OpenedAtBoot(disk)]
           p == TracePolicies[piece]
       IN CrashLeaving(Truncated(disk,
              IF p.buffered \/ p.stores # {} \/ SkipsAppends([gen |-> mem.gen, start |-> f.ckpt.start])
              THEN Max(f.segsSynced, UpToFront(f.segs)) ELSE Len(f.segs),
              IF p.buffered THEN Max(f.bmsSynced, UpToFront(f.bms)) ELSE Len(f.bms)))
    /\ UNCHANGED <<peers, transfer, ghost_installs>>

(* The next Boot reports the highest surviving op. Replay rewrites any missing
   entry below it, so all of those count as surviving. *)
TakePowerLoss ==
    /\ IsEvent("PowerLoss")
    /\ LET f == disk.dirs[OpenedAtBoot(disk)]
       IN PowerLossLeaving(disk.stable, Max(f.segsSynced, UpToFront(f.segs)), Max(f.bmsSynced, UpToFront(f.bms)), {})
    /\ UNCHANGED <<peers, transfer, ghost_installs>>

TakeBoot ==
    /\ IsEvent("Boot")
    /\ OpenDataDir(E.ap, E.g)
    /\ E.k = disk.marker.st
    /\ E.op = disk.marker.p
    /\ E.f \in {0, Front(disk)}
    /\ E.n = Cardinality({k \in Keys : mem'.bm[k].o # -1})
    /\ StateOrPurgedMatches /\ mem'.gen = E.g

TakeServe ==
    /\ IsEvent("Serve")
    /\ Serve
    /\ StateAndGenMatch
    /\ Beside

TakeCommitElsewhere ==
    /\ IsEvent("CommitElsewhere")
    /\ CommitElsewhere(TraceLogs[piece][1][E.op])

TakeCompact ==
    /\ IsEvent("Compact")
    /\ Compact(E.op)
    /\ StateAndGenMatch

(* The snapshot must be above the replica's journal (E.l), which may hold more
   ops than the replica has applied. *)
TakeStageManifest ==
    /\ IsEvent("StageManifest")
    /\ E.op > E.l
    /\ StageManifest(E.op)
    /\ Offered(E.op).m.gen = E.g
    /\ E.b = IF E.g = 0 THEN 0 ELSE Offered(E.op).m.boundary
    /\ StateMatches

(* One event stands for all chunks, their fsyncs and the remaining files. *)
TakeStageState ==
    /\ IsEvent("StageState")
    /\ Running
    /\ stage.n = E.op
    /\ stage.state = "no"
    /\ stage' = [n |-> E.op, got |-> Chunks(E.op), synced |-> TRUE, state |-> "yes"]
    /\ UNCHANGED <<vars, peers, journal, root, ghost_installs>>
    /\ StateAndGenMatch

TakeCommitInstall ==
    /\ IsEvent("CommitInstall")
    /\ E.op > E.l
    /\ CommitInstall(E.op)

TakeDropTransfer ==
    /\ IsEvent("DropTransfer")
    /\ stage.n = E.op
    /\ DropTransfer
    /\ StateAndGenMatch

(* A new incarnation may start from a copied snapshot, which is in place before
   the replica's first boot. *)
TakeCopyState ==
    /\ IsEvent("CopyState")
    /\ ~Running
    /\ E.op \in 1 .. Len(log)
    /\ disk' = LET h == DataDir(E.op)
               IN [h EXCEPT !.dirs = [g \in DOMAIN h.dirs |->
                                         [h.dirs[g] EXCEPT !.segsSynced = Len(h.dirs[g].segs)]]]
    /\ LET m == BootState(disk') IN m.applied = E.ap /\ m.start = E.st /\ m.end = E.en /\ m.gen = E.g
    /\ journal' = [journal EXCEPT !.held = E.op]
    /\ UNCHANGED <<log, up, mem, cleanup, last, ghosts, peers, stage, root, ghost_installs>>

(* These events change nothing on this replica's disk. They must still come from a
   running replica, and report its state. A read must not be answered from a
   state that is older than the disk. *)
TakeReport ==
    /\ \E a \in {"Answer", "Shutdown", "OfferTransfer", "RefuseTransfer", "ReclaimOld"} : IsEvent(a)
    /\ Running
    /\ UNCHANGED all
    /\ StateMatches
    /\ E.g = mem.gen \/ E.a = "OfferTransfer"    \* an offer has the snapshot's generation
    /\ IsRead \/ E.a = "OfferTransfer" => MayRead
    /\ IsRead => up = "serve" \/ mem.applied >= Front(disk)

(* The replica stops serving until it has applied the removal; see TraceDiscard. *)
TakeDiscard ==
    /\ IsEvent("Discard")
    /\ Running
    /\ DiscardTo(E, mem, IF E.op \in 1 .. Len(log) THEN {CutOf(Offered(E.op).m)} ELSE {})
    /\ up' = "replay"
    /\ UNCHANGED <<log, mem, cleanup, disk, last, ghosts, peers, transfer, ghost_installs>>
    /\ mem.applied = E.ap /\ mem.start = E.st /\ mem.end = E.en

TakeOther ==
    \/ TakeReport
    \/ TakeMaterialize
    \/ TakePurgeBegin
    \/ TakeCleanup
    \/ TakePurgeSwitch
    \/ TakePurgeComplete
    \/ TakePurgeDuplicate
    \/ TakeCheckpoint
    \/ TakeReclaim
    \/ TakeProcessCrash
    \/ TakePowerLoss
    \/ TakeBoot
    \/ TakeServe
    \/ TakeCommitElsewhere
    \/ TakeCompact
    \/ TakeStageManifest
    \/ TakeStageState
    \/ TakeCommitInstall
    \/ TakeDropTransfer
    \/ TakeCopyState

TraceNext ==
    \/ TakeDiscard
    \/ TakeOther /\ BesideDiscard(E, mem, IsRead, IF Running THEN Using.ckpt.start ELSE 0)

(* Each state has at most one successor, so the piece, the cursor and the progress
   of a cleanup identify it. *)
TraceView == <<piece, cursor, IF Cleaning THEN <<cleanup.synced, Undoable(disk)>> ELSE <<>> >>

TraceSpec == TraceInit /\ [][Steps(TraceNext)]_<<all, piece, cursor, discard>>

-----------------------------------------------------------------------------
(* An invariant that always holds and only prints: DONE when a piece or part is
   accepted, and otherwise the cursor. TraceGoesOn is TRUE
   for a piece that has a further part. *)
Consumed ==
    IF cursor > Len(Events)
    THEN PrintT(<<"DONE", piece, IF TraceGoesOn[piece] THEN ToString(TraceState) ELSE "">>)
    ELSE PrintT(<<"STEP", piece, cursor>>)

(* The actions of the specification that are enabled, whatever the next event
   is. An op that is not yet in the log may be any op. The guards of StageState
   and CommitInstall are restated, because ENABLED would compute the whole
   snapshot many times. During a cleanup, PurgeSwitch stands for its steps too. *)
Enabled ==
    LET If(b, name) == IF b THEN {name} ELSE {}
        n     == NextOp
        inLog == Running /\ n <= Len(log)
        op    == IF inLog THEN log[n] ELSE OtherOp
        g     == IF inLog /\ op.k \in {"purge", "settle"} THEN op.g ELSE mem.settled
    IN If(ENABLED OpenDataDir(ReplayFrom, OpenedAtBoot(disk)), "Boot")
       \cup If(ENABLED ProcessCrash, "ProcessCrash")
       \cup If(ENABLED PowerLossLeaving(disk.stable, 0, 0, {}), "PowerLoss")
       \cup IF ~Running THEN {} ELSE
            If(ENABLED Materialize(n, op), "Materialize")
            \cup If(ENABLED PurgeBegin(n, IF inLog THEN g ELSE g + 1), "PurgeBegin")
            \cup If(Cleaning \/ ENABLED PurgeSwitch(disk.marker.p, disk.marker.g), "PurgeSwitch")
            \cup If(ENABLED PurgeComplete(disk.marker.p, disk.marker.g), "PurgeComplete")
            \cup If(ENABLED PurgeDuplicate(n, g) \/ ENABLED Materialize(n, SettleOp(g)), "PurgeDuplicate")
            \cup If(ENABLED Checkpoint(mem.applied), "Checkpoint")
            \cup If(\E h \in Directories(disk) : ENABLED Reclaim(h), "Reclaim")
            \cup If(ENABLED Serve, "Serve")
            \cup If(ENABLED Compact(CompactTo), "Compact")
            \cup If(ENABLED StageManifest(Len(log)), "StageManifest")
            \cup If(stage.n # 0 /\ stage.state = "no", "StageState")
            \cup If(stage.state = "yes" /\ Newer(stage.n), "CommitInstall")
            \cup If(ENABLED DropTransfer, "DropTransfer")

(* For a rejected Materialize, the effect and the state that the specification gives. *)
Expected ==
    IF ~(cursor <= Len(Events) /\ E.a = "Materialize" /\ Running) THEN <<>>
    ELSE LET e == EffectOf(mem, OpOf(E))
         IN [effect |-> e, then |-> [f \in {"applied", "gen", "start", "end"} |-> After(mem, E.op, e)[f]]]

(* Replaces Consumed when a rejected piece is run again. It prints each state
   from step TraceFrom on, with its enabled actions; the last one is the state
   before the rejected event. The field names appear in the validation
   report. *)
Told ==
    cursor < TraceFrom[piece] \/
    PrintT(<<"AT", piece, cursor,
             DiscardShown @@
             [up |-> up, now |-> mem, disk |-> BootState(disk),
              marker |-> disk.marker, front |-> Front(disk),
              held |-> journal.held, dropped |-> journal.first, agreed |-> Len(log), stage |-> stage,
              dirs |-> IF InPlace THEN "one" ELSE DOMAIN disk.dirs \cup disk.gone,
              next |-> IF Running /\ mem.applied < Len(log) THEN log[mem.applied + 1] ELSE [k |-> "any"]]
             @@ Expected,
             Enabled>>)
=============================================================================
