---- MODULE Shelf ----
(* No step satisfies one of these actions. Each would be enabled if its operator read mark' for cut'. *)
EXTENDS Naturals, Sequences, Bags, TLC
VARIABLES cut, mark, log
Moves == cut' = 1 /\ mark' = 9 /\ UNCHANGED log
Selects == Moves /\ SelectSeq(log, LAMBDA m : cut' = 9) = log
Sorts == Moves /\ SortSeq(log, LAMBDA m, n : IF cut' = 9 THEN m > n ELSE m < n) = <<2, 1>>
Counts == Moves /\ BagOfAll(LAMBDA m : cut', SetToBag({1, 2})) = (9 :> 2)
CanSelect == ENABLED Selects
CanSort == ENABLED Sorts
CanCount == ENABLED Counts
Fair == WF_<<cut, mark, log>>(Selects)
Correct == ENABLED (/\ Moves
                    /\ SelectSeq(<<3, 1, 2>>, LAMBDA m : m > cut') = <<3, 2>>
                    /\ SortSeq(<<3, 5, 1, 2, 4>>, LAMBDA m, n : (m % 2) + cut' < (n % 2) + 1) = <<2, 4, 3, 5, 1>>
                    /\ BagOfAll(LAMBDA m : (m % 2) + cut', 1 :> 2 @@ 2 :> 1 @@ 3 :> 1) = (1 :> 1 @@ 2 :> 3))
====
