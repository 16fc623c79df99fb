(* These definitions extend a model that uses MCWeights. TLC draws the same behaviours
   again until one violates the property. Each further behaviour replays the best
   counterexample without some of its steps, and skips those that have become
   impossible. Violations are hidden from TLC until the last replay. *)
ShortenRegister == 20

ShortenInit(label) ==
    label.a = "Init" =>
        TLCSet(ShortenRegister, [pass |-> 0, at |-> 0, best |-> <<>>, rest |-> <<>>, taken |-> <<>>,
                                 before |-> 0, ops |-> {}, reads |-> {}, faults |-> {}])

(* What each pass tries to omit. Pass 0 samples, and the one after these shows the result.
   One omission can allow another, so the last pass is repeated while it makes `best` shorter
   than it was `before`. *)
ShortenPasses == <<"action", "replica", "step", "pair", "step">>

ShortenReplica(label) == IF "r" \in DOMAIN label /\ label.a # "Answer" THEN ToString(label.r) ELSE ""

(* The steps of `best` that are omitted together with step i. *)
ShortenOmitted(best, what, i) ==
    CASE what = "action"  -> {j \in DOMAIN best : best[j].a = best[i].a}
      [] what = "replica" -> {j \in DOMAIN best : ShortenReplica(best[j]) = ShortenReplica(best[i])}
      [] what = "step"    -> {i}
      [] what = "pair"    -> {i, i + 1}

ShortenWithout(best, omitted) ==
    LET kept == SelectSeq([j \in DOMAIN best |-> j], LAMBDA j : j \notin omitted)
    IN TLCEval([j \in DOMAIN kept |-> best[kept[j]]])

(* Search state s at the start of the next behaviour. *)
ShortenRestart(s) ==
    IF s.pass \notin DOMAIN ShortenPasses THEN [s EXCEPT !.taken = <<>>, !.rest = s.best]
    ELSE IF s.at >= Len(s.best)
    THEN LET next == IF s.pass = Len(ShortenPasses) /\ Len(s.best) < s.before THEN s.pass ELSE s.pass + 1
         IN [s EXCEPT !.pass = next, !.at = 0, !.before = Len(s.best),
                      !.rest = IF next \in DOMAIN ShortenPasses THEN <<>> ELSE s.best]
    ELSE LET omitted == ShortenOmitted(s.best, ShortenPasses[s.pass], s.at + 1)
         IN [s EXCEPT !.at = @ + 1, !.taken = <<>>,
                      !.rest = IF \E j \in omitted : j <= s.at THEN <<>> ELSE ShortenWithout(s.best, omitted)]

(* Omitting a step changes the op numbers and offsets of later ones, so labels need
   to agree only on the action, its replica and its op. *)
ShortenAlike(x, y) ==
    /\ x.a = y.a
    /\ DOMAIN x = DOMAIN y
    /\ ShortenReplica(x) = ShortenReplica(y)
    /\ "o" \in DOMAIN x => x.o = y.o

ShortenClosest(steps, label) ==
    LET alike    == TLCEval({i \in DOMAIN steps : ShortenAlike(steps[i].label, label)})
        equal(i) == Cardinality({f \in DOMAIN label : steps[i].label[f] = label[f]})
    IN RandomElement({i \in alike : \A j \in alike : equal(j) <= equal(i)})

(* Takes step i, or none if i is 0, and leaves the script after position `done`. *)
ShortenTake(s, steps, i, done) ==
    CHOOSE chosen \in {i} :
        TLCSet(ShortenRegister, [s EXCEPT !.taken = IF chosen = 0 THEN @ ELSE Append(@, steps[chosen].label),
                                          !.rest = SubSeq(@, done + 1, Len(@))])

(* Takes the first possible step of the script. *)
ShortenFollow(s, steps) ==
    LET possible(j) == \E i \in DOMAIN steps : ShortenAlike(steps[i].label, s.rest[j])
    IN IF s.pass = 0 THEN ShortenTake(s, steps, DrawStep(steps), 0)
       ELSE IF ~\E j \in DOMAIN s.rest : possible(j) THEN ShortenTake(s, steps, 0, Len(s.rest))
       ELSE CHOOSE i \in {ShortenTake(s, steps, ShortenClosest(steps, s.rest[next]), next) :
                             next \in {CHOOSE j \in DOMAIN s.rest : possible(j)}} : TRUE

ShortenChoose(steps, label, entries) ==
    LET state == {IF label.a = "Init" THEN ShortenRestart(s) ELSE s : s \in {TLCGet(ShortenRegister)}}
    IN CHOOSE i \in {ShortenFollow(s, steps) : s \in state} : TRUE

ShortenScripted(part, x) == x \in TLCGet(ShortenRegister)[part]

(* The steps taken so far violate the property. They become the best counterexample,
   and the behaviour ends. The result is FALSE once TLC is to report them. *)
ShortenFound(label) ==
    \E s \in {TLCGet(ShortenRegister)} :
        LET begins    == {j \in DOMAIN s.taken : s.taken[j].a = "NewIncarnation"}
            values(f) == {s.taken[j][f] : j \in {i \in DOMAIN s.taken \ begins : f \in DOMAIN s.taken[i]}}
        IN /\ s.pass <= Len(ShortenPasses)
           /\ TLCSet(ShortenRegister,
                     [s EXCEPT !.pass = IF @ = 0 THEN 1 ELSE @, !.at = IF @ = 0 THEN 0 ELSE @ - 1,
                               !.best = s.taken, !.rest = <<>>, !.ops = values("o"), !.reads = values("q"),
                               !.faults = IF begins = {} THEN {"crash"} ELSE {"crash", "incarnation"}])

(* A replay ends with its script, or with a violation: the next-state action may have
   no value in such a state. *)
ShortenGoesOn ==
    \/ last.a = "Init"
    \/ TLCGet(ShortenRegister).pass \notin DOMAIN ShortenPasses
    \/ TLCGet(ShortenRegister).rest # <<>>
