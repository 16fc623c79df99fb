-------------------------------- MODULE Data --------------------------------
(* A variable of each kind of value, and choices from sets that are too large to enumerate. *)
EXTENDS Integers, Sequences, TLC
CONSTANTS a, b
VARIABLES flag, name, who, seq, set, record, byModel, byZero, byTuple, bag, chosen

Init == /\ flag = TRUE /\ name = "1" /\ who = a /\ seq = <<1, 2>> /\ record = [x |-> 1, y |-> {}]
        /\ set = {[k |-> 1, v |-> 1], [k |-> 1, v |-> 2]}
        /\ byModel = [m \in {a, b} |-> m = a] /\ byZero = [i \in 0 .. 1 |-> i + 5]
        /\ byTuple = [p \in {1} \X {a, b} |-> p[2]] /\ bag = [to |-> a] :> 2 @@ [to |-> b] :> 1
        /\ chosen = 0

Choose(v) == chosen' = v /\ UNCHANGED <<flag, name, who, seq, set, record, byModel, byZero, byTuple, bag>>
Number(v) == Choose(v)
Subset(v) == Choose(v)
Record(v) == Choose(v)
Function(v) == Choose(v)
List(v) == Choose(v)
Pair(v) == Choose(v)
Member == chosen' \in Int /\ UNCHANGED <<flag, name, who, seq, set, record, byModel, byZero, byTuple, bag>>

Next == \/ \E v \in Nat \ {0} : Number(v)
        \/ \E v \in SUBSET (1 .. 100) : Subset(v)
        \/ \E v \in [id : Nat, at : {a, b}] : Record(v)
        \/ \E v \in [{a, b} -> Nat] : Function(v)
        \/ \E v \in Seq(Nat) : List(v)
        \/ \E v \in Nat \X {"x"} : Pair(v)
        \/ Member
=============================================================================
