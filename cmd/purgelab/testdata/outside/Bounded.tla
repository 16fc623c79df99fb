---- MODULE Bounded ----
EXTENDS Counted
Few == purges <= 2
====
