---------------------------- MODULE TraceShortcut ----------------------------
(* TLC visits all of a state whenever it stores one, and a replica's state grows
   with its trace. To keep validation linear, purgelab's launcher replaces
   Shortcut. It lets TLC evaluate `next` for as long as there is exactly one
   successor, and stores only the last. It is false if it can take no such step.

   Any other TLC uses the definition below, and reaches the same verdicts. *)
Shortcut(next) == FALSE

(* The next-state action of a trace module. *)
Steps(next) == IF Shortcut(next) THEN TRUE ELSE next
==============================================================================
