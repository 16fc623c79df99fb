--------------------------- MODULE MCDeleteRecords ---------------------------
(* TLC checks what `purgelab spec prove` proves of DeleteRecords, as a second
   opinion that does not depend on the translation to SMT. The constants bound
   the model. These models do not switch off TLC's deadlock check. *)
EXTENDS DeleteRecords

AlwaysForward == [][Forward /\ OnlyDeletionRemoves /\ NoDeletedRecord]_vars

(* Replaces Begin in a mutant: the transaction that holds one partition of a
   request goes on to lock the next, so two requests can wait for each other. *)
ContinueTransaction(s, p) ==
    /\ wants[s] = None /\ lock[p] # s
    /\ wants' = [wants EXCEPT ![s] = p]
    /\ UNCHANGED <<db, lock, cache, doomed, seen, acks>>
==============================================================================
