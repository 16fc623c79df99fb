---------------------------- MODULE TraceAdvance ----------------------------
(* Validates one replica's events against Advance, in the same way and with the
   same event fields as TraceOrdered. In a Boot or Reclaim, o is the base offset
   of the first remaining segment; in an install, that of the first transferred
   one.

   Advance has no transfer module, so this one restates Transfer for its disk.
   An install leaves a checkpoint and everything that it covers, all durable. *)
EXTENDS Advance, TraceData, TraceDiscard, TraceShortcut

VARIABLES
    piece, cursor,
    stage,      \* the snapshot download: its op n (0 if none), and whether it is complete
    compacted   \* the last op that compaction has dropped from the journal

(* Traces are not checked against the client contract, so no history is kept. *)
TraceRemember(hist, n, o) == hist

NoStage           == [n |-> 0, whole |-> FALSE]
UnchangedTransfer == UNCHANGED <<stage, compacted>>

(* The events of this piece, and the current event. *)
Events == TracePieces[piece]
E      == Events[cursor]

FirstPartInit ==
    /\ discard = NoDiscard
    /\ log = [n \in 1 .. TraceFirst |-> OtherOp]
    /\ up = "down"
    /\ mem = NoState
    /\ disk = [ckpt |-> [applied |-> TraceFirst, start |-> 0, end |-> 0], segs |-> <<>>, synced |-> 0,
               gone |-> {}, bms |-> <<>>, bmsSynced |-> 0]
    /\ last = [a |-> "Init"]
    /\ ghost_hist = <<>>
    /\ ghost_shown = [start |-> 0, end |-> 0]
    /\ ghost_crashes = 0
    /\ stage = NoStage
    /\ compacted = 0

(* A long piece is validated in parts, one per TLC run. TLC prints this state at
   the end of a part, and the next part reads it from TraceCarried. *)
TraceState == [discard |-> discard, log |-> log, up |-> up, mem |-> mem, disk |-> disk, last |-> last,
               ghost_hist |-> ghost_hist, ghost_shown |-> ghost_shown,
               ghost_crashes |-> ghost_crashes, stage |-> stage, compacted |-> compacted]

CarriedInit(s) ==
    /\ discard = s.discard
    /\ log = s.log
    /\ up = s.up
    /\ mem = s.mem
    /\ disk = s.disk
    /\ last = s.last
    /\ ghost_hist = s.ghost_hist
    /\ ghost_shown = s.ghost_shown
    /\ ghost_crashes = s.ghost_crashes
    /\ stage = s.stage
    /\ compacted = s.compacted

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
StateAndGenMatch ==
    /\ mem'.applied = E.ap
    /\ mem'.start = E.st
    /\ mem'.end = E.en
    /\ mem'.gen = E.g

(* The replica keeps its messages in a store, not in segment files. *)
HasStore == TracePolicies[piece].stores # {}

(* The base offset of the first segment, or of the next one if there is none. *)
LowestBase == IF There = <<>> THEN disk.ckpt.end ELSE There[1].base

(* An op that has the effect that event e reports; see TraceOrdered. *)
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

TakeMaterialize ==
    /\ IsEvent("Materialize")
    /\ Materialize(E.op, OpOf(E))
    /\ EffectMatches(E, last'.e)
    /\ StateAndGenMatch
    /\ UnchangedTransfer

(* A checkpoint that repeats the last one changes nothing. *)
TakeCheckpoint ==
    /\ IsEvent("Checkpoint")
    /\ IF Running /\ E.op = disk.ckpt.applied THEN UNCHANGED vars ELSE Checkpoint(E.op)
    /\ StateAndGenMatch
    /\ UnchangedTransfer

(* One event reports the removal of a file, which holds several batches. Advance
   removes batches one by one, so TakeReclaim repeats without moving the cursor
   until the first segment begins at the event's offset. TakeReclaimDone then
   consumes the event. *)
TakeReclaim ==
    /\ cursor <= Len(Events)
    /\ E.a = "Reclaim"
    /\ E.o > LowestBase
    /\ IF Running /\ There # <<>> /\ There[1].base + There[1].n <= DiscardedBelow(mem)
       THEN disk' = [disk EXCEPT !.gone = @ \cup {Lowest}] /\ UNCHANGED <<log, up, mem, last, ghosts>>
       ELSE Reclaim(Lowest)
    /\ StateAndGenMatch
    /\ UNCHANGED <<piece, cursor>>
    /\ UnchangedTransfer

TakeReclaimDone ==
    /\ IsEvent("Reclaim")
    /\ Running
    /\ IF There = <<>> THEN E.o <= mem.end ELSE E.o = LowestBase
    /\ UNCHANGED vars
    /\ StateAndGenMatch
    /\ UnchangedTransfer

(* The number of entries at or below the front, which is the highest op that the
   next Boot finds on the disk. *)
UpToFront(entries) == Cardinality({j \in DOMAIN entries : entries[j].op <= E.f})

(* A process crash loses only buffered writes; see TraceOrdered. *)
TakeProcessCrash ==
    /\ IsEvent("ProcessCrash")
    /\ LET buffered == TracePolicies[piece].buffered
       IN CrashLeaving(IF buffered \/ HasStore \/ SkipsAppends([gen |-> 0, start |-> disk.ckpt.start])
                       THEN Max(disk.synced, UpToFront(disk.segs)) ELSE Len(disk.segs),
                       IF buffered THEN Max(disk.bmsSynced, UpToFront(disk.bms)) ELSE Len(disk.bms))
    /\ UnchangedTransfer

(* The next Boot reports the highest surviving op (see TraceOrdered) and the
   first segment. The power loss undoes the removal of segments from that one
   on. *)
TakePowerLoss ==
    /\ IsEvent("PowerLoss")
    /\ LET restored == {disk.segs[i].op : i \in {j \in DOMAIN disk.segs : disk.segs[j].base >= E.o}}
       IN PowerLossLeaving(Max(disk.synced, UpToFront(disk.segs)), Max(disk.bmsSynced, UpToFront(disk.bms)),
                           disk.gone \cap restored)
    /\ UnchangedTransfer

TakeBoot ==
    /\ IsEvent("Boot")
    /\ Boot(E.ap)
    /\ E.f \in {0, Front}
    /\ E.o = LowestBase
    /\ E.n = Cardinality({k \in Keys : mem'.bm[k].o # -1})
    /\ StateAndGenMatch
    /\ UnchangedTransfer

TakeServe ==
    /\ IsEvent("Serve")
    /\ Serve
    /\ StateAndGenMatch
    /\ UnchangedTransfer

(* Restates Transfer!CommitElsewhere: the other replicas commit an op that this
   one has not received. *)
TakeCommitElsewhere ==
    /\ IsEvent("CommitElsewhere")
    /\ E.op = Len(log) + 1
    /\ log' = Append(log, TraceLogs[piece][1][E.op])
    /\ UNCHANGED <<up, mem, disk, last, ghosts>>
    /\ UnchangedTransfer

(* A peer's snapshot p after ops n to m; see TraceOrdered. *)
RECURSIVE PeerUpTo(_, _, _)
PeerUpTo(p, n, m) ==
    IF n > m THEN p
    ELSE IF n = m
    THEN LET e == Effect(p.m, log[n])
         IN [m    |-> After(p.m, n, e),
             segs |-> IF e.k = "append" THEN Append(p.segs, [op |-> n, base |-> e.base, n |-> e.n]) ELSE p.segs,
             bms  |-> CASE e.k = "store"  -> Append(p.bms, [op |-> n, key |-> e.key, o |-> e.o])
                        [] e.k = "delete" -> Append(p.bms, [op |-> n, key |-> e.key, o |-> -1])
                        [] OTHER -> p.bms]
    ELSE LET half == (n + m) \div 2
         IN CHOOSE r \in {PeerUpTo(q, half + 1, m) : q \in {PeerUpTo(p, n, half)}} : TRUE

Offered(n) == PeerUpTo([m |-> FreshState(TraceFirst, 0, 0), segs |-> <<>>, bms |-> <<>>], TraceFirst + 1, n)

(* The disk after installing the snapshot of op n. It holds the messages from
   offset o on, which may cut the batch that straddles the start. *)
InstalledDisk(n, o) ==
    LET p == Offered(n)
        kept == SelectSeq(p.segs, LAMBDA e : e.base + e.n > o)
        segs == [i \in DOMAIN kept |-> IF kept[i].base >= o THEN kept[i]
                                       ELSE [kept[i] EXCEPT !.base = o, !.n = kept[i].base + kept[i].n - o]]
    IN [ckpt |-> [applied |-> n, start |-> p.m.start, end |-> p.m.end],
        segs |-> segs, synced |-> Len(segs), gone |-> {}, bms |-> p.bms, bmsSynced |-> Len(p.bms)]

(* The messages from offset o on include every readable message of the snapshot
   of op n. *)
CoversStart(n, o) ==
    LET p == Offered(n) IN o <= p.m.start \/ p.m.start = p.m.end

TakeCompact ==
    /\ IsEvent("Compact")
    /\ Running
    /\ E.op > compacted
    /\ E.op <= disk.ckpt.applied
    /\ compacted' = E.op
    /\ UNCHANGED <<vars, stage>>
    /\ StateAndGenMatch

(* Op n is above every op that the replica has applied or shares with the
   snapshot. *)
Newer(n) == n > mem.applied /\ n > E.l

TakeStageManifest ==
    /\ IsEvent("StageManifest")
    /\ Running
    /\ stage = NoStage
    /\ E.op \in 1 .. Len(log)
    /\ Newer(E.op)
    /\ E.g = 0 /\ E.b = 0
    /\ stage' = [NoStage EXCEPT !.n = E.op]
    /\ UNCHANGED <<vars, compacted>>
    /\ StateAndGenMatch

TakeStageState ==
    /\ IsEvent("StageState")
    /\ Running
    /\ stage = [NoStage EXCEPT !.n = E.op]
    /\ stage' = [stage EXCEPT !.whole = TRUE]
    /\ UNCHANGED <<vars, compacted>>
    /\ StateAndGenMatch

TakeCommitInstall ==
    /\ IsEvent("CommitInstall")
    /\ Running
    /\ stage = [n |-> E.op, whole |-> TRUE]
    /\ Newer(E.op)
    /\ CoversStart(E.op, E.o)
    /\ disk' = InstalledDisk(E.op, E.o)
    /\ up' = "down"
    /\ mem' = NoState
    /\ stage' = NoStage
    /\ UNCHANGED <<log, last, ghosts, compacted>>

TakeDropTransfer ==
    /\ IsEvent("DropTransfer")
    /\ Running
    /\ stage.n = E.op
    /\ stage' = NoStage
    /\ UNCHANGED <<vars, compacted>>
    /\ StateAndGenMatch

(* A new incarnation may start from a copied snapshot; see TraceOrdered. *)
TakeCopyState ==
    /\ IsEvent("CopyState")
    /\ ~Running
    /\ E.op \in 1 .. Len(log)
    /\ CoversStart(E.op, E.o)
    /\ disk' = InstalledDisk(E.op, E.o)
    /\ disk'.ckpt = [applied |-> E.ap, start |-> E.st, end |-> E.en]
    /\ E.g = 0
    /\ UNCHANGED <<log, up, mem, last, ghosts>>
    /\ UnchangedTransfer

(* These events change nothing on this replica's disk. They must still come from a
   running replica, and report its state. A read must not be answered from a
   state that is older than the disk. *)
TakeReport ==
    /\ \E a \in {"Answer", "Shutdown", "OfferTransfer", "RefuseTransfer", "ReclaimOld"} : IsEvent(a)
    /\ Running
    /\ UNCHANGED <<vars, stage, compacted>>
    /\ StateAndGenMatch
    /\ IsRead => up = "serve" \/ mem.applied >= Front

(* The replica stops serving until it has applied the removal; see TraceDiscard. *)
TakeDiscard ==
    /\ IsEvent("Discard")
    /\ Running
    /\ DiscardTo(E, mem, IF E.op \in 1 .. Len(log) THEN {CutOf(Offered(E.op).m)} ELSE {})
    /\ up' = "replay"
    /\ UNCHANGED <<log, mem, disk, last, ghosts>>
    /\ UnchangedTransfer
    /\ mem.applied = E.ap /\ mem.start = E.st /\ mem.end = E.en

TakeOther ==
    \/ TakeReport
    \/ TakeMaterialize
    \/ TakeCheckpoint
    \/ TakeReclaim
    \/ TakeReclaimDone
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
    \/ TakeOther /\ BesideDiscard(E, mem, IsRead, disk.ckpt.start)

(* Each state has at most one successor, so the piece and cursor identify it,
   except that TakeReclaim changes disk.gone without moving the cursor. *)
TraceView == <<piece, cursor, disk.gone>>

TraceSpec == TraceInit /\ [][Steps(TraceNext)]_<<vars, piece, cursor, stage, compacted, discard>>

-----------------------------------------------------------------------------
(* An invariant that always holds and only prints: DONE when a piece or part is
   accepted, and otherwise the cursor. TraceGoesOn is TRUE
   for a piece that has a further part. *)
Consumed ==
    IF cursor > Len(Events)
    THEN PrintT(<<"DONE", piece, IF TraceGoesOn[piece] THEN ToString(TraceState) ELSE "">>)
    ELSE PrintT(<<"STEP", piece, cursor>>)

(* The actions of Advance and of a transfer that are enabled, whatever the next
   event is. *)
Enabled ==
    LET If(b, name) == IF b THEN {name} ELSE {}
    IN If(ENABLED Boot(disk.ckpt.applied), "Boot")
       \cup If(ENABLED ProcessCrash, "ProcessCrash")
       \cup If(ENABLED PowerLossLeaving(disk.synced, disk.bmsSynced, {}), "PowerLoss")
       \cup IF ~Running THEN {} ELSE
            LET n == mem.applied + 1
            IN If(ENABLED Materialize(n, IF n <= Len(log) THEN log[n] ELSE OtherOp), "Materialize")
               \cup If(ENABLED Checkpoint(mem.applied), "Checkpoint")
               \cup If(ENABLED Reclaim(Lowest), "Reclaim")
               \cup If(ENABLED Serve, "Serve")
               \cup If(compacted < disk.ckpt.applied, "Compact")
               \cup If(stage = NoStage /\ mem.applied < Len(log), "StageManifest")
               \cup If(stage.n # 0 /\ ~stage.whole, "StageState")
               \cup If(stage.whole /\ stage.n > mem.applied, "CommitInstall")
               \cup If(stage.n # 0, "DropTransfer")

(* For a rejected Materialize, the effect and the state that the specification gives. *)
Expected ==
    IF ~(cursor <= Len(Events) /\ E.a = "Materialize" /\ Running) THEN <<>>
    ELSE LET e == Effect(mem, OpOf(E))
         IN [effect |-> e, then |-> [f \in {"applied", "gen", "start", "end"} |-> After(mem, E.op, e)[f]]]

(* Replaces Consumed when a rejected piece is run again. It prints each state
   from step TraceFrom on, with its enabled actions; the last one is the state
   before the rejected event. The field names appear in the validation
   report. *)
Told ==
    cursor < TraceFrom[piece] \/
    PrintT(<<"AT", piece, cursor,
             DiscardShown @@
             [up |-> up, now |-> mem, stage |-> stage, dropped |-> compacted, agreed |-> Len(log),
              disk |-> Booted, front |-> Front, lowest |-> LowestBase,
              batch |-> IF There = <<>> THEN [op |-> 0, base |-> 0, n |-> 0] ELSE There[1],
              ckpt |-> disk.ckpt,
              next |-> IF Running /\ mem.applied < Len(log) THEN log[mem.applied + 1] ELSE [k |-> "any"]]
             @@ Expected,
             Enabled>>)
=============================================================================
