--------------------------- MODULE MCPurgeInPlace ---------------------------
(* Bounds under which TLC checks what `purgelab spec prove` proves of
   PurgeInPlace, as a second opinion that does not depend on the translation to
   SMT. *)
EXTENDS PurgeInPlace

CONSTANT MaxOps

Bounded       == Len(log) <= MaxOps
AlwaysForward == [][Forward]_vars
=============================================================================
