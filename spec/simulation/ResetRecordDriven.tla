-------------------------- MODULE ResetRecordDriven --------------------------
(* The behaviours of ResetRecord that can be replayed on the implementation.
   Where the specification leaves a choice, this module makes the
   implementation's:
   - The replica serves as soon as it may, but not before it reaches the front
     that it saw at boot, even if a purge has removed that since. It takes no
     checkpoint earlier, because it keeps no older bookmark versions.
   - A boot finishes a pending cleanup before anything else.
   - A boot continues a reset that has begun, and starts no other.
   - An fsync makes the whole file durable, also the entries of later ops.
   - A boot truncates the messages at the first one that disagrees with the
     checkpoint, which makes the rest durable.
   - A boot fsyncs the directories, so no earlier removal can be undone.
   - A step that fails without effect is never an fsync, because a failed fsync
     stops the replica.
   - Ops that a new leader replaces stay in the journal until they are
     overwritten. *)
EXTENDS ResetRecord

VARIABLES
    undoable,    \* keys of bookmarks, and "segs", whose removal a power loss can undo
    finishing,   \* a boot is finishing a cleanup
    found,       \* the highest op of which the disk held a trace at the last boot
    cut          \* the journal was truncated, and its next op is not yet written

driven == <<undoable, finishing, found, cut>>

SimSyncedTo(f, n) ==
    IF f.es # <<>> /\ "base" \in DOMAIN f.es[1] /\ f.es[1].op > n THEN f   \* no segment file is in use yet
    ELSE [f EXCEPT !.synced = Len(f.es)]

SimFitting(d) ==
    LET es == d.segs.es
        Fits(e) == e.base < d.ckpt.end \/ e.op > d.ckpt.applied
        n == CHOOSE x \in 0 .. Len(es) :
                /\ \A i \in 1 .. x : Fits(es[i])
                /\ x = Len(es) \/ ~Fits(es[x + 1])
    IN [es |-> SubSeq(es, 1, n), synced |-> IF n < Len(es) THEN n ELSE d.segs.synced]

DrivenInit == undoable = {} /\ finishing = FALSE /\ found = 0 /\ cut = FALSE

Begins(s, t) == Len(s) <= Len(t) /\ s = SubSeq(t, 1, Len(s))

ServesAtOnce ==
    (up = "replay" /\ ~mem.orphan /\ ~Resetting /\ ~Pending /\ mem.applied >= Max(Front(disk), found))
        => last'.a \in {"Serve", "ProcessCrash", "PowerLoss"}

ItsWay ==
    /\ cut => last'.a \in {"Cut", "Journal"}
    /\ last'.a \in {"Serve", "Checkpoint"} => mem.applied >= Max(Front(disk), found)
    /\ finishing => last'.a \in {"UnlinkBookmarks", "SyncBookmarks", "PurgeComplete", "ProcessCrash", "PowerLoss"}
    /\ (last'.a = "ResetFrontier" /\ disk.ckpt.resetting > mem.gen) => last'.g = disk.ckpt.resetting
    /\ (last'.a = "StepFails" /\ work' = NoWork) =>
        \/ work.step \in {"empty", "cleaned"}
        \/ work.step = "reset" /\ disk.segs.es # <<>>
        \/ work.step = "clean" /\ \E k \in Keys : disk.files[k].es # <<>>
    /\ last'.a = "PowerLoss" =>
        /\ "segs" \in undoable \/ Begins(disk'.segs.es, disk.segs.es)
        /\ \A k \in Keys : k \in undoable \/ Begins(disk'.files[k].es, disk.files[k].es)

(* The reads that clients send to a serving replica that has applied its
   journal. ResetRecord has no reads, so the contract gives the replies. *)
SimReads ==
    UNION {{[f |-> "poll", key |-> k, strategy |-> "next", max |-> 3, reset |-> "earliest", auto |-> "no"],
            [f |-> "poll", key |-> k, strategy |-> "first", max |-> 3, reset |-> "earliest", auto |-> "no"],
            [f |-> "poll", key |-> k, strategy |-> "last", max |-> 1, reset |-> "earliest", auto |-> "no"],
            [f |-> "get", key |-> k]} : k \in Keys}
        \cup {[f |-> "list", which |-> "earliest", t |-> 0],
              [f |-> "list", which |-> "latest", t |-> 0]}

Answer(q) ==
    /\ up = "serve"
    /\ ~Resetting
    /\ last' = [a |-> "Answer", q |-> q, r |-> Do(AsContract(mem, disk.segs.es), q).r]
    /\ UNCHANGED <<store, ghosts>>

DrivenNext ==
    /\ undoable' =
        CASE last'.a = "UnlinkSegments" -> IF disk.segs.es = <<>> THEN undoable ELSE undoable \cup {"segs"}
          [] last'.a = "UnlinkBookmarks" -> undoable \cup {last'.k}
          [] last'.a = "SyncSegments" -> undoable \ {"segs"}
          [] last'.a = "SyncBookmarks" -> {x \in undoable : x = "segs" \/ disk'.back[x] # <<>>}
          [] last'.a \in {"PowerLoss", "Boot", "CommitInstall"} -> {}
          [] OTHER -> undoable
    /\ finishing' =
        CASE last'.a = "Boot" -> PendingOnDisk
          [] last'.a \in {"PurgeComplete", "ProcessCrash", "PowerLoss"} -> FALSE
          [] OTHER -> finishing
    /\ found' =
        CASE last'.a = "Boot" -> IF PendingOnDisk THEN Max(disk'.ckpt.applied, LastOpOf(disk'.segs)) ELSE Front(disk')
          [] last'.a \in {"ProcessCrash", "PowerLoss", "CommitInstall"} -> 0
          [] OTHER -> found
    /\ cut' = (last'.a = "Cut")
=============================================================================
