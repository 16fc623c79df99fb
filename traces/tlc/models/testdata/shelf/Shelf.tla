---- MODULE Shelf ----
(* Each property fails in another way, for the tests of Harm. *)
EXTENDS Integers, Sequences
VARIABLES box, moved

Put(i)  == box[i].n < 2 /\ box' = [box EXCEPT ![i].n = @ + 1] /\ moved' = moved \cup {i}
Full    == {i \in DOMAIN box : box[i].n = 2}
Next    == \E i \in DOMAIN box \ Full : Put(i)
Init    == box = [i \in 1 .. 2 |-> [n |-> 0, tag |-> -1]] /\ moved = {}
Spec    == Init /\ [][Next]_<<box, moved>> /\ WF_box(Next)

(* No box is full. A second sentence is left out. *)
Room   == \A i \in DOMAIN box : box[i].n < 2
Both   == moved \subseteq 1 .. 2 /\ Room
Tagged == \A i \in moved : box[i].tag = i
Typed  == box \in [1 .. 2 -> [n : 0 .. 1, tag : Int]]
Few    == moved \subseteq {1}
Moved  == DOMAIN box \subseteq moved
Either == box[1].n = 0 \/ 2 \in moved
Same   == box[1] = box[2]
Begun  == 1 <= box[1].n
Apart  == ~(box[1].n > 1)
CanPut == ENABLED Put(1)
Some   == \E i \in moved : i > 0
Behind == box[1].n <= box[2].n
Alike  == box[2].n > 0 <=> moved # {}
Second == \E i \in DOMAIN box : box[i].n = 0

Puts      == box[1].n
Counted   == Puts <= box[2].n
NeverFull == box[1].n # 2
Purge     == [k |-> "purge", g |-> 1]
Op        == [k |-> "purge", g |-> box[1].n] # Purge

Frozen   == [][UNCHANGED <<moved, box>>]_box
Rises    == [][box'[2].n >= box[2].n]_box
Falls    == [][box[1].n >= box'[1].n]_box
Overflow == moved # {} ~> box[1].n = 3
Settles  == <>[](box[2].n = 0)

Counter == INSTANCE Counter WITH count <- box[1].n + 2 * box[2].n
Counts  == Counter!Spec

\* TERM box[i].tag       the tag of box {i} (-1: none)
\* REFERENCE DOMAIN box  the set of boxes
\* REFERENCE Puts        the number of puts into box 1
====
