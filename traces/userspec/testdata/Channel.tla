------------------------------ MODULE Channel ------------------------------
EXTENDS Integers, Sequences
CONSTANT Capacity
VARIABLE queue
Init == queue = <<>>
Send(m) == Len(queue) < Capacity /\ queue' = Append(queue, m)
Receive(m) == queue # <<>> /\ m > 0 /\ queue' = Tail(queue)
\* This comment explains no single action.
Next == (\E m \in 1 .. 2 : Send(m)) \/ Receive(Head(queue))
=============================================================================
