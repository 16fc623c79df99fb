-------------------------------- MODULE Disk --------------------------------
(* One replica's disk under the `ordered` design, and what a crash leaves of it.

   `marker` is the purge marker as a reader sees it, and `stable` the one that a
   power loss cannot undo. `dirs` maps each generation to its directory: a
   checkpoint, the segments and the bookmark log. The last two are append-only,
   and their first segsSynced and bmsSynced entries are durable. `gone` holds
   the directories whose removal is not durable.

   Replacing a record (temporary file, fsync, rename, fsync of the directory) is
   one step, because impl/record returns the old or the new value after a crash
   at any point. The fsyncs before a checkpoint are part of its step, because a
   crash between them leaves nothing that an earlier crash could not. Writeback
   needs no action, because a power loss may keep any prefix of the unsynced
   entries. *)
EXTENDS Integers, Sequences, FiniteSets, TLC

NoMarker         == [st |-> "none", g |-> 0, p |-> 0]
MarkerOf(st, g, p) == [st |-> st, g |-> g, p |-> p]

(* An empty directory with a durable checkpoint. *)
EmptyDir(ckpt) == [ckpt |-> ckpt, segs |-> <<>>, segsSynced |-> 0, bms |-> <<>>, bmsSynced |-> 0]

BlankDisk(ckpt) ==
    [marker |-> NoMarker, stable |-> NoMarker, dirs |-> (0 :> EmptyDir(ckpt)), gone |-> {}]

LastOp(entries) == IF entries = <<>> THEN 0 ELSE entries[Len(entries)].op

(* Appends an entry unless replay finds it there already. *)
Keep(entries, e) == IF e.op <= LastOp(entries) THEN entries ELSE Append(entries, e)

(* The write ends with an fsync of the directory, so no power loss undoes it. *)
WriteMarker(d, m) == [d EXCEPT !.marker = m, !.stable = m]

MakeDir(d, g, ckpt) ==
    [d EXCEPT !.dirs = (g :> EmptyDir(ckpt)) @@ @, !.gone = @ \ {g}]

RemoveDir(d, g) == [d EXCEPT !.gone = @ \cup {g}]

Directories(d) == DOMAIN d.dirs \ d.gone

(* The generation that a boot opens. If a purge has only begun, that is the
   previous one, from which replay reaches the purge again and finishes it. *)
OpenedAtBoot(d) ==
    CASE d.marker.st = "none"     -> 0
      [] d.marker.st = "complete" -> d.marker.g
      [] d.marker.st = "begun"    ->
            LET older == {g \in Directories(d) : g < d.marker.g}
            IN CHOOSE g \in older : \A h \in older : h <= g

(* The highest op of which the disk holds any trace. *)
Front(d) ==
    LET f    == d.dirs[OpenedAtBoot(d)]
        seen == {f.ckpt.applied, LastOp(f.segs), LastOp(f.bms), d.marker.p}
    IN CHOOSE x \in seen : \A y \in seen : y <= x

(* The disk after a power loss that leaves marker m, the first s segment entries
   and b bookmark entries of the directory in use, and brings back the
   directories in `back`. Other directories lose nothing, which is the worst
   case for stale data. *)
AfterPowerLoss(d, m, s, b, back) ==
    LET g == OpenedAtBoot(d)
        f == d.dirs[g]
    IN [d EXCEPT !.marker = m, !.stable = m, !.gone = @ \ back,
                 !.dirs[g] = [f EXCEPT !.segs = SubSeq(@, 1, s), !.segsSynced = s,
                                       !.bms = SubSeq(@, 1, b), !.bmsSynced = b]]

(* After a process crash that loses buffered writes: the first s segment entries
   and b bookmark entries are left. Unlike a power loss, it makes none stable. *)
Truncated(d, s, b) ==
    [d EXCEPT !.dirs[OpenedAtBoot(d)] = [@ EXCEPT !.segs = SubSeq(@, 1, s), !.bms = SubSeq(@, 1, b)]]

(* What a power loss may leave. *)
MarkersLeft(d)   == {d.marker, d.stable}
SegsLeft(d)      == LET f == d.dirs[OpenedAtBoot(d)] IN f.segsSynced .. Len(f.segs)
BookmarksLeft(d) == LET f == d.dirs[OpenedAtBoot(d)] IN f.bmsSynced .. Len(f.bms)
=============================================================================
