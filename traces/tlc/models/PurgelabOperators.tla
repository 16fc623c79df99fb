------------------------- MODULE PurgelabOperators -------------------------
(* The standard operators that take an operator, without TLC's Java code.  *)
LOCAL INSTANCE Naturals
LOCAL INSTANCE Sequences

PurgelabSelectSeq(s, Keep(_)) ==
    LET kept[n \in 0 .. Len(s)] ==
            IF n = 0 THEN <<>> ELSE kept[n - 1] \o (IF Keep(s[n]) THEN <<s[n]>> ELSE <<>>)
    IN  kept[Len(s)]

(* An insertion sort, which orders equal elements as TLC does. *)
PurgelabSortSeq(s, Before(_, _)) ==
    LET Insert(t, e) ==
            LET at == CHOOSE i \in 0 .. Len(t) :
                        /\ \A j \in i + 1 .. Len(t) : Before(e, t[j])
                        /\ i = 0 \/ ~Before(e, t[i])
            IN  SubSeq(t, 1, at) \o <<e>> \o SubSeq(t, at + 1, Len(t))
        sorted[n \in 0 .. Len(s)] == IF n = 0 THEN <<>> ELSE Insert(sorted[n - 1], s[n])
    IN  sorted[Len(s)]

PurgelabBagOfAll(F(_), bag) ==
    LET copies[S \in SUBSET DOMAIN bag] ==
            IF S = {} THEN 0 ELSE LET d == CHOOSE d \in S : TRUE IN bag[d] + copies[S \ {d}]
    IN  [e \in {F(d) : d \in DOMAIN bag} |-> copies[{d \in DOMAIN bag : F(d) = e}]]
=============================================================================
