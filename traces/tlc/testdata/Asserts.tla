------------------------------ MODULE Asserts ------------------------------
(* An Assert that fails in an action, and one that fails in an invariant. *)
EXTENDS Integers, TLC

VARIABLE n

Init == n = 0
Count == n < 3 /\ n' = n + 1
Checked == Count /\ Assert(n < 2, "counted too far")
Small == Assert(n < 2, "too large")
=============================================================================
