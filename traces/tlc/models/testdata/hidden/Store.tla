---- MODULE Store ----
(* The instance gives the name of one of its variables to another. *)
VARIABLES mark, other, records
S == INSTANCE Shelf WITH cut <- mark, mark <- other, log <- records
Init == mark = 0 /\ other = 0 /\ records = <<1, 2>>
Next == UNCHANGED <<mark, other, records>>
Spec == Init /\ [][Next]_<<mark, other, records>> /\ S!Fair
CanSelect == S!CanSelect
CanSort == S!CanSort
CanCount == S!CanCount
Correct == S!Correct
Moves == <>(mark = 1)
====
