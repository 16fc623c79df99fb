---- MODULE Gate ----
(* Views and symmetries, and formulas that make them unsafe. *)
EXTENDS Integers, Sequences, TLC
CONSTANTS a, b, Nodes, Pairs, First
VARIABLES n, owner, hidden, echo, label
\* LABEL label
vars == <<n, owner, hidden, echo, label>>

May       == TRUE
Increment == 1
Hidden    == hidden

Count   == May /\ n < 2 /\ n' = n + Increment /\ label' = "Count" /\ UNCHANGED <<owner, hidden>>
Hide    == hidden' = 1 - hidden /\ label' = "Hide" /\ UNCHANGED <<n, owner>>
Take(x) == owner' = x /\ UNCHANGED <<n, hidden, label>>
Init    == n = 0 /\ owner = a /\ hidden = 0 /\ echo = 0 /\ label = "Init"
Next    == (Count \/ Hide \/ \E x \in Nodes : Take(x)) /\ echo' = n
Spec    == Init /\ [][Next]_vars
Fair    == Spec /\ WF_n(Count /\ hidden = 0 /\ echo' = n)

AssignedTwice == Next /\ hidden' = 0

Small            == n <= 2
HiddenSmall      == hidden < 1
LabelKnown       == label # "?"
CanCount         == n < 2 => ENABLED Count
ThroughLambda    == SelectSeq(<<0>>, LAMBDA i : i = hidden) # <<>>
NextHiddenSmall  == [][hidden' < 1]_n
NextEchoSmall    == [][echo' <= 2]_n
WhenEchoChanges  == [][n' = n]_echo
WhenLabelChanges == [][label' # "?"]_label
Finishes         == <>(n = 2)

RECURSIVE Even(_), Odd(_)
Even(i) == i = 0 \/ Odd(i - 1)
Odd(i)  == i > hidden /\ Even(i - 1)
ThroughRecursion == Even(2)

Limits == INSTANCE Limits WITH low <- n, high <- hidden
ThroughInstance == Limits!HighSmall
BesideInstance  == Limits!LowSmall

View              == [n |-> n, owner |-> owner]
Lossy             == <<n > 0, owner>>
WithVerdict       == <<View, LabelKnown>>
WithHiddenVerdict == <<View, HiddenSmall>>

Pick(S)        == CHOOSE x \in S : TRUE
InPairs        == {owner} \in Pairs
InBoth         == owner \in {a, b}
InOnlyA        == owner \in {a}
ChoosesInteger == (CHOOSE i \in {0, n} : i >= n) = n
ChoosesNode    == owner = Pick(Nodes)
ByName         == ToString(owner) = "a"
NotA           == owner # a
NotB           == owner # b
NotFirst       == owner \notin First

Swap    == Permutations(Nodes)
Unusual == {a :> b @@ b :> a}
====
