---- MODULE Limits ----
EXTENDS Integers
VARIABLE value
InRange == value \in 0 .. 2
====
