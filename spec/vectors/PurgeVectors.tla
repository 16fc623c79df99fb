---------------------------- MODULE PurgeVectors ----------------------------
(* Test vectors for a purge that restarts offsets at 0. Every step consists of
   actions of Purge. A batch is several of its appends, and a re-created
   partition shows what a purged one does. *)
EXTENDS Purge, Vectors

ManyGens == 0 .. 60

(* Replaces Received, because the consumer also reads from the other replicas.
   TLC therefore checks Exact again. *)
Written(g, o) == \E m \in Messages : Gen(m) = g /\ Offset(m) = o

Shown(v) == [generation |-> v.gen, start |-> 0, end |-> Len(v.msgs), messages |-> v.msgs, bookmark |-> v.bookmark]

PurgeTo(g)     == IF g \in Creations THEN Recreate(g) ELSE Op("purge", 0, g, 0)
NextPurge      == PurgeTo(Now.generation + 1)
DeleteBookmark == Op("deleteBookmark", 0, 0, 0)

PurgedGens == {Gen(m) : m \in Messages} \ {Now.generation}
LastPurged == CHOOSE g \in PurgedGens : \A h \in PurgedGens : h <= g

LongLog  == 7
Contents == Emptiness \o Bookmarked
Length   == IF Now.end >= LongLog THEN ", long log" ELSE ""
Purged   == Now.generation \notin Creations

Moves ==
    CommonMoves \cup LaterMoves(NextPurge, IF Purged THEN ", purged before" ELSE "") \cup
    {Move("purge", IF HasMessages THEN Length \o Bookmarked \o Volatility ELSE Emptiness, Apply(NextPurge)),
     \* After 9, the order of the numbers differs from that of their names.
     Move("purge and skip generations", "", Apply(PurgeTo(Max(Now.generation + 2, 9)))),
     Move("crash", IF Now.generation = 0 THEN ", never purged" ELSE Contents \o Volatility, Restart \o Replay),
     Snapshot("a purge", IF HasBookmark THEN Bookmarked \o Volatility ELSE Emptiness, <<NextPurge>>),
     Snapshot("a purge and an append", Length \o Bookmarked, <<NextPurge, Batch(3)>>),
     Snapshot("a purge and a store", "", <<NextPurge, Batch(1), Store(Now.generation + 1, 0)>>),
     Snapshot("a store and two purges", "",
         <<Batch(1), Store(Now.generation, 0), NextPurge, PurgeTo(Now.generation + 2)>> \o ManyBatches)}
    \cup When(HasMessages, CrashMoves("a purge", NextPurge))
    \cup When(~HasMessages, {Move("crash during a purge", Emptiness, Interrupt(NextPurge) \o Replay)})
    \cup When(HasBookmark,
        {Move("delete the bookmark", Volatility, Apply(DeleteBookmark)),
         Snapshot("a deletion of the bookmark", "", <<DeleteBookmark>>)})
    \cup When(PurgedGens # {}, {Move("store a removed offset", Contents, Apply(Store(LastPurged, 0)))})
    \cup When(Now.generation > 0, {Move("retry", Contents, Apply(PurgeTo(Now.generation)))})
    \cup When(Now.generation > 0 /\ HasMessages,
        {Move("crash during a retry", "", Interrupt(PurgeTo(Now.generation)) \o Replay)})
    \cup When(Now.generation > 1, {Move("retry an older request", Emptiness, Apply(PurgeTo(Now.generation - 1)))})

Class == <<Min(Now.generation, 2), Min(Now.end, LongLog), HasBookmark, Volatile, PurgedGens # {}, Purged>>

------------------------------------------------------------------------------
OpTasks(op) ==
    LET Entry(k, g, o) == Task("Commit", [k |-> k, g |-> g, o |-> o]) IN
    CASE op.kind = "append"         -> Concat([i \in 1 .. op.count |-> Entry("append", 0, -1)])
      [] op.kind = "storeBookmark"  -> Entry("store", op.generation, op.offset)
      [] op.kind = "deleteBookmark" -> Entry("store", Now.generation, -1)
      [] op.kind \in {"purge", "recreate"} -> Entry("purge", op.generation, -1)

StepTasks(action) ==
    CASE action \in {"apply", "replay"} -> Task("CatchUp", 0)
      [] action = "send"                -> <<>>
      [] action = "checkpoint"          -> Task("Checkpoint", 0)
      [] action = "recover"             -> Task("Boot", 0)
      [] action = "install"             -> Task("Install", 0) \o Task("Boot", 0)
      [] action = "crashDuringApply"    -> Task("Work", 0) \o Task("PowerLoss", 0)
      [] action \in {"crash", "crashDuringInstall"} -> Task("PowerLoss", 0)

(* The replica's next action towards the end of the log. *)
Work ==
    IF Pending THEN IF marker.g \in dirs THEN PurgeComplete ELSE PurgeSwitch
    ELSE LET op == log[mem.applied + 1] IN ApplyAppend(op) \/ ApplyStore(op) \/ Skip(op) \/ PurgeBegin(op)

SuiteInit == Init /\ VectorsInit(Shown(view[0]), Task("Boot", 0), "purge")

SuiteNext ==
    \/ /\ Choose(Moves, Class, OpTasks, StepTasks) \/ Record(Shown(view[Len(log)])) \/ Report \/ Finish(Class) \/ Ended
       /\ UNCHANGED vars
    \/ Due("Commit") /\ Commit(Arg) /\ Done
    \/ Due("Work") /\ Work /\ Done
    \/ Due("CatchUp") /\ IF mem.applied < Len(log) THEN Work /\ Again ELSE UNCHANGED vars /\ Done
    \/ Due("Checkpoint") /\ Checkpoint /\ Done
    \/ Due("PowerLoss") /\ PowerLoss(top, dir[top].ckpt.end, {}) /\ Done
    \/ Due("Boot") /\ (\E g \in dirs : Boot(g)) /\ Done
    \/ Due("Install") /\ Install(Len(log)) /\ Done

SuiteView == ViewBy(Class)

(* The replica of Purge passes the vectors, and recovers the oldest state that
   they allow. *)
Passes == Due("report") /\ up =>
    /\ Exact
    /\ Shown(view[mem.applied]) = views[Allowed(Arg.action)[1].applied + 1]

(* The replica of Purge recovers to an outcome that needs no waiver. *)
NeedsNoWaiver == Due("report") /\ Arg.action = "recover" =>
    \E o \in AfterCrash(FALSE) :
        /\ o.needs \subseteq {"durable-appends"}
        /\ o.messages = view[mem.applied].msgs /\ o.bookmark = mem.bookmark

AtMostTwoMoves == taken <= 2

(* Replaces Checkpoint in a mutant. *)
LostCheckpoint == UNCHANGED vars
=============================================================================
