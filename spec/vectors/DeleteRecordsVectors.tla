------------------------ MODULE DeleteRecordsVectors ------------------------
(* Test vectors for DeleteRecords, on one partition. Every op is a
   transaction of that module. Its database loses nothing in a crash. The vectors
   also allow a replica that returns to an earlier state and replays its log. *)
EXTENDS DeleteRecords, Vectors

S == 1   \* the server
P == 0   \* the partition

Message(offset) == 1000 * topic.id + offset

Shown == [generation |-> topic.id, start |-> Earliest(P), end |-> Latest(P), bookmark |-> bookmark[P],
          messages |-> SelectSeq([i \in 1 .. Latest(P) |-> Message(i - 1)], LAMBDA m : Fetchable(P, m - Message(0)))]

Cut(o)  == Op("deleteRecords", 0, Now.generation, o)
Keep(n) == Cut(Now.end - n)

Size           == Now.end - Now.start
InsideBatch(o) == \E b \in batches : b.id = topic.id /\ b.base < o /\ o < b.end

Where(o)   == IF InsideBatch(o) THEN ", inside a batch" ELSE ", between batches"
Passing(o) == IF HasBookmark /\ Now.bookmark < o THEN ", bookmark below the cut" ELSE ""
Remains    == IF ~HasMessages THEN Emptiness ELSE ", cut" \o
              IF InsideBatch(Now.start) THEN " inside a batch" ELSE " between batches"

AllMoves ==
    CommonMoves \cup LaterMoves(Cut(Now.end + 3), IF Now.start > 0 THEN ", records deleted before" ELSE "") \cup
    {Move("delete with cutoff -1", Emptiness, Apply(Cut(-1))),
     Move("delete beyond the end", "", Apply(Cut(Now.end + 1))),
     Move("delete below -1", Emptiness, Apply(Cut(-2))),
     Move("delete out of range in a long log", "", ApplyEach(ManyBatches \o <<Cut(Now.end + 13), Cut(-2)>>)),
     Move("delete and keep many, inside a batch", "", ApplyEach(Append(ManyBatches, Cut(Now.end + 1)))),
     Move("delete and keep many, between batches", "", ApplyEach(Append(ManyBatches, Cut(Now.end + 5)))),
     Move("crash", IF Now.start = 0 THEN ", nothing deleted" ELSE Remains \o Passing(Now.start) \o Volatility,
          Restart \o Replay),
     Snapshot("a deletion of everything", Bookmarked, <<Batch(1), Cut(Now.end + 1)>>),
     Snapshot("a deletion beyond the replica's end", "", Append(ManyBatches, Cut(Now.end + 4)))}
    \cup When(HasMessages,
        {Move("delete everything", Bookmarked \o Volatility, Apply(Keep(0))),
         Move("crash during a deletion of everything", Volatility, Interrupt(Keep(0)) \o Replay)})
    \cup When(Size > 1,
        {Move("delete and keep one", Where(Now.end - 1) \o Passing(Now.end - 1), Apply(Keep(1))),
         Snapshot("a deletion", Where(Now.end - 1), <<Keep(1)>>)}
        \cup CrashMoves("a deletion", Keep(1)))
    \cup When(Size > 2, {Move("delete and keep two", Where(Now.end - 2), Apply(Keep(2)))})
    \cup When(Now.start > 0,
        {Move("retry", Emptiness, Apply(Cut(Now.start))),
         Move("retry an older request", Emptiness, Apply(Cut(Now.start - 1))),
         Move("store a removed offset", "", Apply(Store(Now.generation, Now.start - 1)))})
    \cup When(Now.generation > 0, {Move("retry the re-creation", Emptiness, Apply(Recreate(Now.generation)))})

(* A log without messages does not show its incarnation. If a crash could bring
   back either of two such logs, no list of ops would bring both up to date. A
   new topic is therefore checkpointed before records are deleted from it. *)
Unsettled == views[marks.checkpoint + 1].generation < Now.generation

Moves == {m \in AllMoves : Unsettled => ~Contains(m, "deleteRecords")}

(* Every cutoff is close to the end, so only the last offsets matter. *)
Class == <<Min(Size, 3), Now.start > 0, Volatile, InsideBatch(Now.start), Now.generation > 0, Unsettled,
           [n \in 1 .. 2 |-> n < Size /\ InsideBatch(Now.end - n)],
           IF ~HasBookmark THEN -1 ELSE IF Now.bookmark < Now.start THEN 0 ELSE Min(Now.end - Now.bookmark, 3)>>

-----------------------------------------------------------------------------
OpTasks(op) ==
    CASE op.kind = "append"        -> Task("Produce", op.count)
      [] op.kind = "storeBookmark" -> Task("CommitOffset", op.offset)
      [] op.kind = "deleteRecords" -> Task("Begin", 0) \o Task("Lock", 0) \o Task("MoveStart", op.offset)
      [] op.kind = "recreate"      ->
            IF op.generation = Now.generation THEN <<>>   \* DeleteTopic names an ID that is gone
            ELSE Task("RequestDelete", 0) \o Task("DeleteTopic", Now.generation)
                 \o Task("CreateTopic", op.generation) \o Task("Fence", 0)

StepTasks(action) == IF action \in {"recover", "install"} THEN Task("Fence", 0) ELSE <<>>

EndTransaction(cutoff) == IF ENABLED MoveStart(S, P, cutoff) THEN MoveStart(S, P, cutoff) ELSE Rollback(S, P)

SuiteInit == Init /\ VectorsInit(Shown, Task("Fence", 0), "delete and keep one")

SuiteNext ==
    \/ /\ Choose(Moves, Class, OpTasks, StepTasks) \/ Record(Shown) \/ Report \/ Finish(Class) \/ Ended
       /\ UNCHANGED vars
    \/ Due("Fence") /\ Fence(S, P) /\ Done
    \/ Due("Produce") /\ Produce(S, P, Latest(P) + Arg) /\ Done
    \/ Due("CommitOffset") /\ CommitOffset(Position(topic.id, P, Arg)) /\ Done
    \/ Due("RequestDelete") /\ RequestDelete /\ Done
    \/ Due("DeleteTopic") /\ DeleteTopic(Arg) /\ Done
    \/ Due("CreateTopic") /\ CreateTopic(Arg) /\ Done
    \/ Due("Begin") /\ Begin(S, P) /\ Done
    \/ Due("Lock") /\ Lock(S, P) /\ Done
    \/ Due("MoveStart") /\ EndTransaction(IF Arg = -1 THEN Latest(P) ELSE Arg) /\ Done

SuiteView == ViewBy(Class)

(* A fetch finds every offset between the watermarks. *)
Passes == Due("report") => Now.messages = [i \in 1 .. Size |-> Message(Now.start + i - 1)]
=============================================================================
