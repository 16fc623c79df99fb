------------------------------ MODULE Account ------------------------------
(* A design with bugs: it can violate its own properties. *)
EXTENDS Integers, TLC
VARIABLES balance, day
vars == <<balance, day>>

Init == balance \in 0 .. 1 /\ day = 0
Deposit(n) == balance' = balance + n /\ UNCHANGED day
Withdraw(n) == balance' = balance - n /\ UNCHANGED day
Report(n) == n = balance /\ UNCHANGED vars
Tick == day' = day + 1 /\ UNCHANGED balance
Rewind == day' = day - 1 /\ UNCHANGED balance
Audit == Assert(balance < 3, "too rich") /\ UNCHANGED vars
Share == balance' = 6 \div balance /\ UNCHANGED day

Next == \/ \E n \in 1 .. 2 : Deposit(n) \/ Withdraw(n)
        \/ \E n \in Int : Report(n)
        \/ Tick \/ Rewind \/ Audit \/ Share
Spec == Init /\ [][Next]_vars /\ WF_vars(Tick)

(* The account is never overdrawn. *)
Solvent == balance >= 0
Forward == [][day' >= day]_vars
Ages == <>(day > 0)

Gamble == balance' = RandomElement(1 .. 1000) /\ UNCHANGED day
Gambling == Init /\ [][Gamble]_vars
=============================================================================
