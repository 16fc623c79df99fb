------------------------------ MODULE MCDefects -------------------------------
(* How a model switches on a bug. The design modules state only the correct
   rules. For a design D, the module MC<D>Defects declares a Boolean switch S
   for each bug, and defines S_Op as the wrong version of each operator Op that
   the bug changes. A configuration with the bug says:

       CompleteEarly = TRUE
       Switched <- CompleteEarly_Switched
       Overridden = {"CompleteEarly"}

   `purgelab spec check` derives the last two lines from the first, so there the
   switch is enough. Switches that change the same operator share one wrong
   version, because a configuration can replace an operator only once. *)
LOCAL INSTANCE TLC

(* The names of the switches whose operators the configuration replaces. *)
Overridden == {}

(* A switch without its replacements would check the correct design, and pass. *)
IsSwitch(on, name) ==
    Assert(on = (name \in Overridden),
           <<"Replace this switch's operators if and only if it is TRUE; see MCDefects", name>>)
=============================================================================
