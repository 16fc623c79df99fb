---- MODULE Counter ----
EXTENDS Integers
VARIABLE count
Add   == count >= 0 /\ count' = count + 1
Reset == count > 9 /\ count' = 0
Spec  == count = 0 /\ [][Add \/ Reset]_count
====
