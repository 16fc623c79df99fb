------------------------------ MODULE Operators ------------------------------
(* Each supported operator decides a guard or a value of some action, so that a
   wrong translation changes the transitions. *)
EXTENDS Integers, Sequences

CONSTANT Keys
ASSUME Keys \subseteq Nat /\ 1 \in Keys

VARIABLES steps, n, b, word, s, pairs, q, f

TypeOK ==
    /\ steps \in Nat /\ n \in Int /\ b \in BOOLEAN /\ word \in {"a", "b"}
    /\ s \in SUBSET Int /\ pairs \subseteq [k : Int, on : BOOLEAN] /\ q \in Seq(Int)
    /\ f \in [Keys -> [v : Int, w : Seq(Int)]]

Init ==
    /\ steps = 0 /\ n = 1 /\ b = FALSE /\ word = "a" /\ s = {1, 3} /\ pairs = {}
    /\ q = <<2, 0>> /\ f = [k \in Keys |-> [v |-> k, w |-> <<>>]]

Step    == steps' = steps + 1
scalars == <<n, b, word>>
rest    == <<s, pairs, q, f>>

SetN(x) == Step /\ n' = x /\ UNCHANGED <<b, word, rest>>
SetB(x) == Step /\ b' = x /\ UNCHANGED <<n, word, rest>>
SetS(x) == Step /\ s' = x /\ UNCHANGED <<scalars, pairs, q, f>>
SetQ(x) == Step /\ q' = x /\ UNCHANGED <<scalars, s, pairs, f>>
SetF(x) == Step /\ f' = x /\ UNCHANGED <<scalars, s, pairs, q>>

(* The set of the integers i from -2 to 4 that satisfy a test shows its whole table. *)
I == -2 .. 4

Arithmetic == SetN(-n + 2 - Len(q))
Less       == SetS({i \in I : i < n \/ i > n + 2})
AtMost     == SetS({i \in I : i >= n - 1 /\ i <= n + 1 /\ i # n})
Implies    == SetS({i \in I : i \in s => i = n})
Equivalent == SetS({i \in I : (i \notin s) <=> ~(i \in Nat)})
All        == SetB(\A x, y \in s : x + y # 3)
NotAll     == SetB(\A x, y \in s : x + y # 4)
Some       == SetB(\E x \in s, y \in Keys : x + y = 5)
NoneOf     == SetB(\E x \in s, y \in Keys : x + y = 6)
Vacuous    == SetB((\A x \in {} : FALSE) /\ ~(\E x \in n .. 0 : TRUE))
Algebra    == SetS(((s \cup {0, n}) \ {3}) \cap (0 .. 3))
Subsets    == SetS({i \in I : {1, i} \subseteq s \/ {i} \in SUBSET {-2}})
NoSet      == SetS(IF b THEN s ELSE {})
Domains    == SetS((DOMAIN q \ {1}) \cup {i \in DOMAIN f : i < 2})
Types      == SetS({i \in I : <<i, 1>> \in Seq({1, 4}) \/ [k |-> i, on |-> b] \in [k : {0}, on : {FALSE}]
                              \/ [k \in Keys |-> i] \in [Keys -> {-1}] \/ [k \in {1} |-> i] \in [Keys -> Int]})
Equality   == SetS({i \in I : <<2, i>> = q \/ {i, 3} = s \/ [k \in 1 .. i |-> 0] = [k \in Keys |-> 0]})

Word == Step /\ word' = (IF word = "a" THEN "b" ELSE "a") /\ UNCHANGED <<n, b, rest>>
Pair(on) ==
    /\ ~\E p \in pairs : p.k = n /\ p.on = on
    /\ Step /\ pairs' = pairs \cup {[k |-> n, on |-> on]} /\ UNCHANGED <<scalars, s, q, f>>

Grow     == SetQ(Append(q, n))
Cut(i)   == SetQ(SubSeq(q, i, Len(q) - 1))
Element  == q # <<>> /\ SetN(Append(q, 7)[Len(q)] + [k \in I |-> k + k][2])
Replace  == SetQ([q EXCEPT ![n] = @ + 5])
Update(k) == SetF([f EXCEPT ![k].v = @ + n, ![k].w = Append(@, f[1].v), ![k].v = @ + @])
Nested   == SetF([f EXCEPT ![1] = [@ EXCEPT !.v = @ - 1]])
Local    == LET Twice(x) == x + x + n IN SetN(Twice(Twice(1)))

(* An argument is primed where its parameter is. *)
Rises(x) == x' > x
Choice   == Step /\ UNCHANGED <<b, word, rest>> /\ n' \in 0 .. 3 /\ Rises(n + Len(q))
Pick(t)  == SetS(t)
Branch   == /\ Step /\ UNCHANGED <<word, rest>>
            /\ IF n > 0 THEN n' = 0 /\ b' \in BOOLEAN ELSE UNCHANGED n /\ b' = TRUE
Either   == Step /\ (n' = 2 \/ n' = 3) /\ b' = (n' = 2) /\ UNCHANGED <<word, rest>>

(* UNCHANGED is also a test. *)
Tested == Step /\ UNCHANGED <<word, rest>> /\ n' \in {n, n + 1} /\ b' = (UNCHANGED (n + 1))

(* A variable may be assigned in only some alternatives, and by a later conjunct in the others. *)
Late   == Step /\ UNCHANGED <<b, word, rest>> /\ (b => n' = 2) /\ (n' = 3 \/ n > 0) /\ n' \in 2 .. 4
Within == Step /\ UNCHANGED <<scalars, pairs, q, f>> /\ \E t \in SUBSET {0, 1} : s' = t /\ 0 \in s'

Next ==
    \/ Arithmetic \/ Less \/ AtMost \/ Implies \/ Equivalent \/ Vacuous
    \/ Algebra \/ Subsets \/ NoSet \/ Domains \/ Types \/ Equality \/ Word
    \/ \E on \in BOOLEAN : Pair(on)
    \/ Grow \/ Element \/ Replace \/ Nested \/ Local \/ Choice \/ Branch \/ Either \/ Tested
    \/ \E i \in 1 .. 3 : Cut(i) \/ Update(i)
    \/ All \/ NotAll \/ Some \/ NoneOf \/ Late \/ Within
    \/ \E t \in SUBSET {x \in s : x > 2} : Pick(t)

Spec == Init /\ [][Next]_<<steps, scalars, rest>>
Inv  == TypeOK

THEOREM Spec => []TypeOK
==============================================================================
