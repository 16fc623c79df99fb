-------------------------- MODULE MCOrderedMutants --------------------------
(* Wrong versions of operators of Ordered. A configuration substitutes one. *)
EXTENDS MCOrderedLocal

(* For Checkpointed: the checkpoint omits the start offset. *)
CheckpointWithoutStart(m) ==
    [applied |-> m.applied, boundary |-> m.boundary, start |-> 0, end |-> m.end, settled |-> m.settled]

(* For Checkpointed: the checkpoint forgets a purge whose precondition failed. *)
CheckpointWithoutRefusal(m) ==
    [applied |-> m.applied, boundary |-> m.boundary, start |-> m.start, end |-> m.end, settled |-> m.gen]

Refusals == {SettleOp(1)}

(* For Keep: the bookmark log stores the next offset, not the committed one. *)
KeepNextOffset(entries, e) ==
    IF e.op <= LastOp(entries) THEN entries
    ELSE Append(entries, IF "key" \in DOMAIN e THEN [e EXCEPT !.o = @ + 1] ELSE e)

(* For Reclaim: the removal does not wait for the marker "complete". *)
ReclaimEarly(g) ==
    /\ Running
    /\ g \in Directories(disk)
    /\ g < disk.marker.g
    /\ disk' = RemoveDir(disk, g)
    /\ last' = [a |-> "Reclaim", g |-> g]
    /\ UNCHANGED <<log, up, mem, cleanup, ghosts>>

(* For MayWrite, with ApplyPastPurge: later ops are applied during a cleanup. *)
EvenInCleanup == Running

(* For AfterFailedSync: the purge counts as applied although its cleanup failed. *)
PurgeApplied ==
    [up |-> up, mem |-> FreshState(disk.marker.p, disk.marker.g, disk.marker.g), cleanup |-> NoCleanup]

(* For ResumesCleanup and BootState: the marker lacks its state, so a boot takes it
   for complete. *)
ResumesNothing(d) == FALSE
MarkerWithoutState(d) ==
    LET f == d.dirs[OpenedAtBoot(d)]
        c == IF f.ckpt.applied < d.marker.p THEN FreshState(d.marker.p, d.marker.g, d.marker.g) ELSE f.ckpt
    IN [gen |-> d.marker.g, bm |-> Loaded(f.bms, c.applied)] @@ c

(* For SegsSyncedFor: an fsync counts an entry that does not exist. *)
OneTooMany(n) == Len(Using.segs) + 1

(* For Switched: the purge waits for a checkpoint of the op after it. *)
AwaitsNextOp(n, g) == g \in Directories(disk) /\ disk.dirs[g].ckpt.applied = n + 1
=============================================================================
