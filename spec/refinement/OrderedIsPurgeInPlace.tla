------------------------ MODULE OrderedIsPurgeInPlace ------------------------
(* The refinement mapping from Ordered and Transfer, with InPlace, to PurgeInPlace:
   every step of the detailed replica is a step of PurgeInPlace or leaves its
   variables unchanged.

   Each entry of a segment or of the bookmark log is a file there. Offsets are
   ignored. The one replica of Ordered has no table of client requests, so the
   mapping derives it from the log; OrderedGroup has a real one. *)
EXTENDS Ordered

(* OrderedIsPurge maps the purge that switches directories. *)
ASSUME InPlace

Truth(n) == ghost_hist[n + 1]

(* The effect that op n has on the contract's state before it. *)
EffectAt(n) ==
    LET c == Truth(n - 1)
    IN EffectOf([gen |-> c.gen, settled |-> c.settled, start |-> c.start, end |-> End(c),
                 bm |-> [k \in Keys |-> [o |-> c.bm[k]]]], log[n]).k

(* An op that writes an entry is a new request, numbered by its op. Any other op
   but a purge is a repeated request. *)
OpAt(n) ==
    CASE log[n].k = "purge"                  -> [k |-> "purge", i |-> log[n].g]
      [] EffectAt(n) = "append"              -> [k |-> "append", i |-> n]
      [] EffectAt(n) \in {"store", "delete"} -> [k |-> "store", i |-> n]
      [] OTHER                               -> [k |-> "append", i |-> 0]

(* The table after op n: the last op that wrote an entry. *)
RECURSIVE TableAt(_)
TableAt(n) == IF n = 0 \/ (OpAt(n).k # "purge" /\ OpAt(n).i = n) THEN n ELSE TableAt(n - 1)

State(n, g, b) == [applied |-> n, gen |-> g, boundary |-> b, table |-> TableAt(n)]

Mapped == TLCEval(
    LET g == OpenedAtBoot(disk)
        f == disk.dirs[g]
        m == disk.marker
    IN [log    |-> [n \in 1 .. Len(log) |-> OpAt(n)],
        view   |-> [n \in 0 .. Len(log) |->
                        State(n, Truth(n).gen, Least({x \in 0 .. n : Truth(x).gen = Truth(n).gen}))],
        status |-> IF Running THEN "up" ELSE up,
        mem    |-> IF up = "down" THEN State(0, 0, 0) ELSE State(mem.applied, mem.gen, mem.boundary),
        synced |-> {IF k = "segs" THEN "append" ELSE "store" : k \in cleanup.synced},
        ckpt   |-> State(f.ckpt.applied, g, f.ckpt.boundary),
        marker |-> [complete |-> m.st # "begun", after |-> State(m.p, m.g, m.p)],
        files  |-> OpsOf(f.segs) \cup OpsOf(f.bms),
        unlinked |-> Undoable(disk),
        dropped  |-> f.dropped])

(* A model keeps this variable equal to Mapped. Otherwise TLC would compute the
   mapping again at each use. *)
VARIABLE mapped

CONSTANT AllNumbers   \* a set that contains every op number and generation of the model

Abstract == INSTANCE PurgeInPlace WITH
    Numbers <- AllNumbers \cup {0},
    log <- mapped.log, view <- mapped.view, status <- mapped.status, mem <- mapped.mem,
    synced <- mapped.synced, ckpt <- mapped.ckpt, marker <- mapped.marker,
    files <- mapped.files, unlinked <- mapped.unlinked, dropped <- mapped.dropped

RefinesPurgeInPlace == Abstract!Spec
=============================================================================
