---------------------------- MODULE PurgelabMarks ----------------------------
(* Numbered marks, which purgelab puts into a copy of the modules to see what a
   model exercises. The launcher's class PurgelabMarks replaces the first and the
   last operator, and prints each mark when it is first reached. *)

(* IF PurgelabEvaluated(n) THEN e ELSE FALSE is reached when TLC evaluates it. *)
PurgelabEvaluated(purgelabMark) == TRUE

(* IF PurgelabTaken(n) THEN A ELSE FALSE is reached when a step changes the state,
   and satisfies the next-state action by way of A. A step that satisfies A but
   leaves the state unchanged is reported separately. *)
PurgelabTaken(purgelabMark) == TRUE

(* An action constraint, given the number of marks and a record of the variables
   before and after the step. Once all marks are reached it is false, which ends
   the search. *)
PurgelabObserve(purgelabMarks, purgelabFrom, purgelabTo) == TRUE
==============================================================================
