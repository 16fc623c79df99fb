---- MODULE Served ----
(* NeverServed and NotByB are false after two steps. *)
EXTENDS TLC
CONSTANTS a, b
VARIABLES purged, servers
vars == <<purged, servers>>
Init == purged = FALSE /\ servers = {}
NoInit == Init /\ purged
Next == \/ purged' = TRUE /\ UNCHANGED servers
        \/ \E r \in {a, b} : purged /\ servers = {} /\ servers' = {r} /\ UNCHANGED purged
Spec == Init /\ [][Next]_vars /\ WF_vars(Next)
NeverServed == servers = {}
NotByB == b \notin servers
PurgedFirst == servers # {} => purged
Both == NeverServed /\ <>purged
View == purged
Swap == Permutations({a, b})
====
