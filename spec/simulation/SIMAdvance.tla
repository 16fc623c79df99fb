----------------------------- MODULE SIMAdvance -----------------------------
(* The behaviours of Advance that can be replayed on the implementation. Where
   the specification leaves a choice, this module makes the implementation's:
   - The replica serves as soon as it may.
   - The last segment stays, for the next append.
   - An fsync makes the whole bookmark log durable, also the entries of later
     ops. Each batch has its own file.
   - A boot and a checkpoint fsync the directory, so no earlier removal can be
     undone. *)
EXTENDS MCAdvance

VARIABLE undoable   \* ops of segments whose removal a power loss can undo

SimCovered(entries, n) ==
    IF entries # <<>> /\ "key" \in DOMAIN entries[1] THEN Len(entries)
    ELSE Cardinality({j \in DOMAIN entries : entries[j].op <= n})

SimOps == MarkOps \cup {AdvanceOp(9)}

(* Enough for a segment that is removed. *)
FewOps == {AppendOp(NoSession, 2), AdvanceOp(-1)}

SimInit == Init /\ undoable = {}

Drivable ==
    /\ (up = "replay" /\ mem.applied >= Front) => last'.a \in {"Serve", "ProcessCrash", "PowerLoss"}
    /\ last'.a = "Reclaim" => Len(There) > 1
    /\ last'.a = "PowerLoss" => last'.back \subseteq undoable

(* The reads that clients send to an up-to-date replica. Advance answers only
   ListOffsets, so the contract gives the replies. *)
SimReads == {[f |-> "poll", key |-> k1, strategy |-> "next", max |-> 3, reset |-> "earliest", auto |-> "no"],
             [f |-> "poll", key |-> k1, strategy |-> "next", max |-> 3, reset |-> "error", auto |-> "no"],
             [f |-> "poll", key |-> k1, strategy |-> "first", max |-> 3, reset |-> "earliest", auto |-> "no"],
             [f |-> "poll", key |-> k1, strategy |-> "last", max |-> 1, reset |-> "earliest", auto |-> "no"],
             [f |-> "get", key |-> k1]}

Answer(q) ==
    /\ Keys # {}
    /\ up = "serve"
    /\ mem.applied = Len(log)
    /\ last' = [a |-> "Answer", q |-> q, r |-> Do(AsContract(mem, disk.segs), q).r]
    /\ UNCHANGED <<store, ghosts>>

(* The request for the implementation, and the state that it must show. *)
SimShown == [log |-> log, up |-> up, mem |-> mem, disk |-> disk, undoable |-> undoable]

(* For MCReplayWeights: a purge would remove something. *)
HasMessages == mem.start < mem.end

(* Prints each state that TLC continues from, for the generator of behaviours. *)
Taken == TRUE

SimNext ==
    /\ Taken
    /\ \/ Next
       \/ \E q \in SimReads : Answer(q)
    /\ Drivable
    /\ undoable' =
        CASE last'.a = "Reclaim" -> undoable \cup {last'.n}
          [] last'.a \in {"Checkpoint", "PowerLoss", "Boot"} -> {}
          [] OTHER -> undoable

SimSpec == SimInit /\ [][SimNext]_<<vars, undoable>>

(* The view omits the number of crashes, so there may be any number. *)
SimView == <<store, undoable>>
=============================================================================
