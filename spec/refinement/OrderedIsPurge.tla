--------------------------- MODULE OrderedIsPurge ---------------------------
(* The refinement mapping from Ordered, and from Transfer, to Purge: every step
   of the detailed replica is a step of Purge or leaves its variables unchanged.

   The mapping covers one consumer and appends of one message. It ignores the
   start offset, which DeleteRecords describes. The detailed models let clients
   store any bookmark, so the consumer counts as having received every message,
   which lifts the only restriction that Purge puts on the log. *)
EXTENDS Ordered

(* OrderedIsPurgeInPlace maps the purge in place. *)
ASSUME ~InPlace

(* Purge has one consumer. *)
ASSUME Cardinality(Keys) = 1
Consumer == CHOOSE key \in Keys : TRUE

Truth(n) == ghost_hist[n + 1]

(* An op is mapped by its effect on the contract. An auto-commit and a deletion
   are stores, and a refused op only takes a number. *)
OpAt(n) ==
    CASE log[n].k = "purge"  -> [k |-> "purge", g |-> log[n].g, o |-> -1]
      [] log[n].k = "append" -> [k |-> "append", g |-> 0, o |-> -1]
      [] OTHER -> IF Truth(n).bm = Truth(n - 1).bm THEN [k |-> "other", g |-> 0, o |-> -1]
                  ELSE [k |-> "store", g |-> Truth(n).gen, o |-> Truth(n).bm[Consumer]]

ViewAt(n) ==
    LET Current(m) == Truth(m).gen = Truth(n).gen
    IN [gen      |-> Truth(n).gen,
        boundary |-> Least({m \in 0 .. n : Current(m)}),
        msgs     |-> SelectSeq([m \in 1 .. n |-> m], LAMBDA m : log[m].k = "append" /\ Current(m)),
        bookmark |-> Truth(n).bm[Consumer]]

Memory(n, g, end, bookmark) == [applied |-> n, gen |-> g, end |-> end, bookmark |-> bookmark]

(* Purge keeps the bookmark in the checkpoint. Ordered has a bookmark log, of
   which a boot loads the entries that the checkpoint covers. *)
Directory(g) ==
    IF g \notin DOMAIN disk.dirs THEN [msgs |-> <<>>, ckpt |-> Memory(0, 0, 0, -1)]
    ELSE LET d == disk.dirs[g]
         IN [msgs |-> [i \in DOMAIN d.segs |-> d.segs[i].op],
             ckpt |-> Memory(d.ckpt.applied, g, d.ckpt.end, Loaded(d.bms, d.ckpt.applied)[Consumer].o)]

Mapped == TLCEval(
    [log    |-> [n \in 1 .. Len(log) |-> OpAt(n)],
     view   |-> [n \in 0 .. Len(log) |-> ViewAt(n)],
     mem    |-> IF Running THEN Memory(mem.applied, mem.gen, mem.end, mem.bm[Consumer].o)
                ELSE Memory(0, 0, 0, -1),
     marker |-> [disk.marker EXCEPT !.st = IF @ = "none" THEN "complete" ELSE @],
     dir    |-> [g \in Generations \cup {0} |-> Directory(g)]])

(* A model keeps this variable equal to Mapped. Otherwise TLC would compute the
   mapping again at each use. *)
VARIABLE mapped

CONSTANT AllMessages   \* a set that contains every op number of the model

Abstract == INSTANCE Purge WITH
    Gens <- Generations \cup {0},
    log <- mapped.log, view <- mapped.view, up <- Running, mem <- mapped.mem,
    marker <- mapped.marker, dir <- mapped.dir, dirs <- Directories(disk), gone <- disk.gone,
    seen <- AllMessages, top <- ghost_top

RefinesPurge == Abstract!ReplicaInit /\ [][Abstract!Next]_(Abstract!vars)
=============================================================================
