------------------------------- MODULE Shapes -------------------------------
(* The forms that actions take in real specifications. *)
EXTENDS Integers, Sequences, TLC
CONSTANTS Nodes, Limit, Publish(_, _)
VARIABLES in, out, n, owner, published
vars == <<in, out, n, owner, published>>

In == INSTANCE Channel WITH queue <- in, Capacity <- 1
Out == INSTANCE Channel WITH queue <- out, Capacity <- 1

Init == In!Init /\ Out!Init /\ n \in 0 .. 1 /\ owner \in Nodes /\ published = 0

Set(k) == n' = k /\ UNCHANGED <<in, out, owner, published>>
Up == Set(n + 1)
Wrap == Set(0)
Pass(from, to) == owner = from /\ from # to /\ owner' = to /\ UNCHANGED <<in, out, n, published>>
Show == Publish(n, published') /\ UNCHANGED <<in, out, n, owner>>
Hide == <<published' \in {0, published}>>_published /\ UNCHANGED <<in, out, n, owner>>
Halve == n > 0 /\ Set(n \div 2)
Guarded(condition, action) == condition /\ action
Jump == \E k \in 0 .. Limit : n' = k /\ UNCHANGED <<in, out, owner, published>>
Rest == UNCHANGED vars
Unused == Set(7)

Next == \/ In!Next /\ UNCHANGED <<out, n, owner, published>>
        \/ UNCHANGED <<in, n, owner, published>> /\ Out!Next
        \/ LET top == Limit IN IF n < top THEN Up ELSE Wrap
        \/ \E <<from, to>> \in Nodes \X Nodes : Pass(from, to)
        \/ CASE published = 0 -> Show [] OTHER -> Hide
        \/ Guarded(in = <<>>, Halve)
        \/ Jump
        \/ Rest

MCPublish(value, after) == after = value
MCRest == n = 0 /\ UNCHANGED vars
Small == n < 1
Still == n' = n
Perms == Permutations(Nodes)
=============================================================================
