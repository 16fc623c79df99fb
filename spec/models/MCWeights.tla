------------------------------ MODULE MCWeights -----------------------------
(* Weighted random steps for TLC's -simulate. By itself, TLC gives a crash, which
   is always possible and has many outcomes, more chances than an append, so logs
   stay short and downloads never finish. A module that records its actions in
   `last` can use

       WeightedInit(Init) /\ [][\E luck \in Luck : Weighted(luck, Next, last, log)]_vars

   as its specification. Weighted lists the steps that Next allows, and takes one of
   them. It knows no design: an action that is not named here has OtherWeight.

   Next is evaluated twice, so it must neither print nor draw random values. The
   quantifier must be the outermost part of the next-state action; see Luck.
   A model that checks properties needs Checked(last) as its first CONSTRAINT. *)
EXTENDS Integers, Sequences, TLC

(* A step has the weight of its action, for each replica that can take it. One that
   adds an op to the log counts as NewPurge or NewOp instead, and the kinds of op
   share the weight of NewOp. *)
StepWeights ==
    [append |-> 30, store |-> 14, commit |-> 14, delete |-> 5, advance |-> 12, settle |-> 5, other |-> 1,

     NewOp |-> 90, NewPurge |-> 20, RequestPurge |-> 12, Reconcile |-> 30, ResetFrontier |-> 12,
     PurgeBegin |-> 60, PurgeSwitch |-> 150, PurgeComplete |-> 400, Commit |-> 250,
     Materialize |-> 150, Checkpoint |-> 25, Reclaim |-> 30, Compact |-> 15, Hold |-> 15, Refuse |-> 15,
     Answer |-> 12, ListOffsets |-> 12,

     ProcessCrash |-> 4, PowerLoss |-> 6, SyncFails |-> 4, StepFails |-> 6, RecordNotSynced |-> 3,
     BecomeLeader |-> 5, Cut |-> 5, Rejoin |-> 20, NewIncarnation |-> 2, BeginSequence |-> 1, Recreate |-> 1,

     OfferTransfer |-> 15, StageChunk |-> 400, SyncPiece |-> 400, StageState |-> 400, CommitInstall |-> 300,
     RefuseTransfer |-> 1, DropTransfer |-> 15, DropOffer |-> 2]

OtherWeight == 200

WeightedNames       == DOMAIN StepWeights
UsualWeightOf(name) == IF name \in WeightedNames THEN StepWeights[name] ELSE OtherWeight

(* A configuration may replace this operator. Weights must be from 1 to 1000. *)
WeightOf(name) == UsualWeightOf(name)

(* One replica of a group is slow to take these steps, so that it falls behind. *)
SlowActions == {"Receive", "Apply", "Materialize", "PurgeBegin", "PurgeComplete", "PurgeDuplicate", "PurgeLocally"}
Slowdown    == 50
SlowSteps   == 25   \* the mean number of steps until the slow replica changes

(* TLC's registers, which are no part of the state. *)
StepsRegister     == 11   \* the possible steps, each [label, class, kind]
CountdownRegister == 12   \* the number of steps up to the chosen one
FactorsRegister   == 13   \* each behaviour scales each weight by its own factor
SlowRegister      == 14   \* the slow replica
StuckRegister     == 15   \* the level of the last state if it had no step, or else 0
PhaseRegister     == 17   \* see Checked

MovePhase(from, to) == TLCGet(PhaseRegister) = from => TLCSet(PhaseRegister, to)

(* The step with this label, which turns the log `before` into `after`. Its class is
   the name of its weight, and its replica. *)
ListedStep(label, before, after) ==
    IF Len(after) > Len(before) /\ label.a \notin {"BecomeLeader", "NewIncarnation", "CommitInstall"}
    THEN LET o    == after[Len(after)]
             kind == IF "k" \in DOMAIN o THEN o.k ELSE "append"
         IN [label |-> label, kind |-> kind,
             class |-> <<IF label.a = "Reconcile" THEN label.a ELSE IF kind = "purge" THEN "NewPurge" ELSE "NewOp", "">>]
    ELSE [label |-> label, kind |-> "",
          class |-> <<label.a, IF "r" \in DOMAIN label /\ label.a # "Answer" THEN ToString(label.r) ELSE "">>]

ClassWeight(class) ==
    WeightOf(class[1])
        * (IF class[1] \in WeightedNames THEN TLCGet(FactorsRegister)[class[1]] ELSE 2)
        * (IF class[2] = TLCGet(SlowRegister) /\ class[1] \in SlowActions THEN 1 ELSE Slowdown)

(* 128 values that are distributed exponentially: the partial sums of 1/128 + 1/127 + ... *)
RECURSIVE DelaysFrom(_, _)
DelaysFrom(n, sum) == IF n = 0 THEN {} ELSE UNION {{s} \cup DelaysFrom(n - 1, s) : s \in {sum + 100000000 \div n}}
Delays == DelaysFrom(128, 0)

(* Each class draws a delay that is inversely proportional to its weight, and the
   shortest wins. TLC chooses the least element of a set. *)
DrawClass(classes) == (CHOOSE x \in {<<RandomElement(Delays) \div ClassWeight(c), c>> : c \in classes} : TRUE)[2]

(* A set with one of these kinds of op. Quantifying over it draws only once. *)
DrawKind(kinds) == {DrawClass({<<kind, "">> : kind \in kinds})[1]}

(* The index of a random one of `steps`, or 0 if there is none. *)
DrawStep(steps) ==
    LET OfKind(S)      == IF \A i, j \in S : i = j THEN S
                          ELSE UNION {{i \in S : steps[i].kind = kind} : kind \in DrawKind({steps[j].kind : j \in S})}
        OfClass(class) == OfKind(TLCEval({i \in DOMAIN steps : steps[i].class = class}))
    IN IF steps = <<>> THEN 0
       ELSE RandomElement(UNION {OfClass(c) : c \in {DrawClass({steps[j].class : j \in DOMAIN steps})}})

(* purgelab replaces this operator to count the steps, and to shorten a
   counterexample. `label` is the value of `last`, and `ops` the log. *)
ChooseStep(steps, label, ops) == DrawStep(steps)

(* A model may replace this operator, to draw a shortlist as MCEveryOp describes. *)
BeforeStep(label) == TRUE

(* The counterexample that purgelab is shortening needs x on the shortlist. *)
Scripted(part, x) == FALSE

VaryWeights(label) ==
    /\ label.a = "Init" => TLCSet(FactorsRegister, TLCEval([name \in WeightedNames |-> RandomElement({1, 2, 4})]))
    /\ label.a = "Init" \/ RandomElement(1 .. SlowSteps) = 1 => TLCSet(SlowRegister, RandomElement({"r1", "r2", "r3"}))

WeightedStep(Action, label, ops) ==
    /\ VaryWeights(label)
    /\ BeforeStep(label)
    /\ TLCSet(StepsRegister, <<>>)
    /\ \/ /\ Action
          /\ \E step \in {label'}, after \in {ops'} :
                TLCSet(StepsRegister, Append(TLCGet(StepsRegister), ListedStep(step, ops, after)))
          /\ FALSE
       \/ \E steps \in {TLCGet(StepsRegister)} : \E chosen \in {ChooseStep(steps, label, ops)} :
             \/ /\ chosen > 0 /\ TLCSet(CountdownRegister, chosen)
                /\ Action
                /\ TLCSet(CountdownRegister, TLCGet(CountdownRegister) - 1)
                /\ TLCGet(CountdownRegister) = 0
             \/ /\ TLCSet(StuckRegister, IF chosen > 0 THEN 0 ELSE TLCGet("level"))
                /\ chosen = 0 => MovePhase("stepping", "checked")
                /\ FALSE

(* TLC's -seed does not reach RandomElement, but it does decide between the cases of
   an outermost quantifier. Each step therefore discards `luck` random values. *)
Luck == 0 .. 7

(* To print a counterexample, TLC looks for each of its steps again, so every step
   must be possible then. It does so in a second thread, which shares the registers
   with the one that samples.

   TLC evaluates a constraint only after a step has satisfied all properties. The
   phase therefore alternates between "stepping" and "checked" until a step fails.
   From then on no behaviour begins, and neither thread draws a step. Without the
   constraint, the phase stays "unchecked". *)
Checked(label) ==
    /\ MovePhase(IF label.a = "Init" THEN "unchecked" ELSE "stepping", "checked")
    /\ TLCGet(PhaseRegister) = "checked"

(* The parameter keeps TLC from caching the result. *)
Retracing(any) == TLCGet(PhaseRegister) = "retracing"

(* The IF keeps TLC 1.8.0 from taking the conjunction apart, after which it would reject the parameter. *)
WeightedInit(Initial) == IF TRUE THEN Initial /\ TLCSet(StuckRegister, 0) /\ TLCSet(PhaseRegister, "unchecked") ELSE FALSE

Weighted(luck, Action, label, ops) ==
    /\ MovePhase("stepping", "retracing")
    /\ MovePhase("checked", "stepping")
    /\ IF Retracing(label) THEN Action
       ELSE /\ {RandomElement(Delays) : n \in 0 .. luck} # {}
            /\ WeightedStep(Action, label, ops)
=============================================================================
