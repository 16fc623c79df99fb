------------------------------ MODULE CommitHint ------------------------------
(* How a group elects a leader after a rejoin, complete in this module.

   A rejoin replaces a voter with a learner. It takes two membership changes: the first
   begins joint consensus, and the second ends it. As in etcd's Raft, a change takes
   effect on a member when that member learns of its commit, and only a leader tells it.
   If the leader fails first, the member with the longest log may campaign among the old
   voters, and refuse its vote to everyone who knows the new ones. One rule is added:

       The messages of an election carry a hint: the sender's commit index, and the term
       of that op. A member without a leader commits up to there, if its log has that
       op and a membership change that it has not committed.

   A pre-vote is atomic, and so are a vote, an append, and the counting of either. A hint may
   arrive at any later time. A follower may forget its leader at any time, so only a leader
   ignores hints. A commit and its change of membership are one step, because Raft starts
   no campaign between them. The learner has been added, which changes no quorum.

   Every write is durable, so a restart is a StepDown. In Go, it may also lower the commit
   index, but not below a membership change. Snapshots, transfers of leadership and the
   rule for votes in SpaceGroup are left out. *)
EXTENDS Integers, Sequences, FiniteSets

CONSTANTS
    Old, New,     \* the voters before and after the rejoin
    Stopped,      \* the members that take no step, such as the one that is replaced
    MaxChanges,   \* 2, or 1 for a group that stays in joint consensus
    MaxOps,       \* other ops in a log; a new leader adds one in any case
    MaxTerm

VARIABLES
    log,            \* log[m]: the ops of member m, each with its term t
    commit,         \* commit[m]: its commit index
    term,           \* term[m]
    vote,           \* vote[m]: the member for which it has voted in that term, or None
    role,           \* role[m]
    ghost_leaders   \* the pairs of a term and a member that has won it

vars == <<log, commit, term, vote, role, ghost_leaders>>

None    == 0
Members == Old \cup New
Running == Members \ Stopped

Max(a, b)      == IF a > b THEN a ELSE b
Min(a, b)      == IF a < b THEN a ELSE b
Prefix(s, n)   == SubSeq(s, 1, n)
IsPrefix(s, t) == Len(s) <= Len(t) /\ s = Prefix(t, Len(s))
LastTerm(s)    == IF s = <<>> THEN 0 ELSE s[Len(s)].t
AtLeast(s, t)  == LastTerm(s) > LastTerm(t) \/ (LastTerm(s) = LastTerm(t) /\ Len(s) >= Len(t))
Committed(m)   == Prefix(log[m], commit[m])

(* A member's stage is the number of changes that it has committed. A quorum has a majority of each set of voters. *)
Changes(m, n)  == Cardinality({i \in 1 .. n : log[m][i].change})
Stage(m)       == Changes(m, commit[m])
Memberships    == <<{Old}, {Old, New}, {New}>>
VoterSets(m)   == Memberships[Stage(m) + 1]
Voters(m)      == UNION VoterSets(m)
IsQuorum(m, Q) == \A V \in VoterSets(m) : 2 * Cardinality(Q \cap V) > Cardinality(V)

(* Member m refuses the messages of a sender s that it knows to be removed.
   Go: impl/consensus.mayBe *)
Hears(m, s) == s \in New \/ Stage(m) < 2

Init ==
    LET first == CHOOSE m \in Old \cap New : \A k \in Old \cap New : m <= k IN
    /\ log = [m \in Members |-> <<>>] /\ commit = [m \in Members |-> 0]
    /\ term = [m \in Members |-> 1] /\ vote = [m \in Members |-> first]
    /\ role = [m \in Members |-> IF m = first THEN "leader" ELSE "follower"]
    /\ ghost_leaders = {<<1, first>>}

(* Member m becomes a follower in term t. It keeps its vote unless the term is new. *)
Follow(m, t) ==
    /\ role' = [role EXCEPT ![m] = "follower"] /\ term' = [term EXCEPT ![m] = t]
    /\ vote' = [vote EXCEPT ![m] = IF t = term[m] THEN @ ELSE None]

------------------------------------------------------------------------------
(* RAFT'S LOG. A leader proposes a change only when it has committed the ops that it has inherited, and every earlier change.
   Go: impl/consensus.ProposeChange *)
ReadyForChange(l) == \A i \in commit[l] + 1 .. Len(log[l]) : log[l][i].t = term[l] /\ ~log[l][i].change

Propose(l, change) ==
    /\ role[l] = "leader"
    /\ IF change THEN ReadyForChange(l) /\ Stage(l) < MaxChanges ELSE Len(log[l]) - Changes(l, Len(log[l])) < MaxOps
    /\ log' = [log EXCEPT ![l] = Append(@, [t |-> term[l], change |-> change])]
    /\ UNCHANGED <<commit, term, vote, role, ghost_leaders>>

(* Member m takes the first n ops of leader l, and its commit index. It never replaces a committed op. *)
Replicate(l, m, n) ==
    LET ops == Prefix(log[l], n) IN
    /\ role[l] = "leader" /\ m # l /\ term[m] <= term[l] /\ Hears(m, l) /\ Hears(l, m)
    /\ IsPrefix(Committed(m), ops)
    /\ log' = [log EXCEPT ![m] = IF IsPrefix(ops, @) THEN @ ELSE ops]
    /\ commit' = [commit EXCEPT ![m] = Max(@, Min(commit[l], n))]
    /\ Follow(m, term[l]) /\ UNCHANGED ghost_leaders

(* Raft answers an append below its commit index with that index, and compares no terms. After a hint from a later
   term than its own, a member may therefore acknowledge a deposed leader's op, although it has another op there. *)
Acknowledges(m, l, n) == term[m] = term[l] /\ (IsPrefix(Prefix(log[l], n), log[m]) \/ commit[m] >= n)

(* A leader that has committed its own removal steps down. *)
Commit(l, n) ==
    /\ role[l] = "leader" /\ n > commit[l] /\ log[l][n].t = term[l]
    /\ IsQuorum(l, {m \in Running : Acknowledges(m, l, n)})
    /\ commit' = [commit EXCEPT ![l] = n]
    /\ role' = [role EXCEPT ![l] = IF l \in New \/ Changes(l, n) < 2 THEN @ ELSE "follower"]
    /\ UNCHANGED <<log, term, vote, ghost_leaders>>

------------------------------------------------------------------------------
(* RAFT'S ELECTIONS. Member c campaigns if it knows that it is a voter, and asks the voters that it knows.
   A member answers even if it believes that it is a learner. *)
Asks(c, m) == {c, m} \subseteq Voters(c) /\ Hears(m, c)

WinsPreVote(c, S) == IsQuorum(c, {m \in S : AtLeast(log[c], log[m]) /\ Asks(c, m)})

Campaign(c) ==
    /\ role[c] # "leader" /\ term[c] < MaxTerm /\ WinsPreVote(c, {m \in Running : term[m] <= term[c] + 1})
    /\ role' = [role EXCEPT ![c] = "candidate"] /\ term' = [term EXCEPT ![c] = @ + 1] /\ vote' = [vote EXCEPT ![c] = c]
    /\ UNCHANGED <<log, commit, ghost_leaders>>

Vote(m, c) ==
    /\ role[c] = "candidate" /\ Asks(c, m) /\ AtLeast(log[c], log[m])
    /\ term[m] < term[c] \/ (term[m] = term[c] /\ vote[m] = None)
    /\ role' = [role EXCEPT ![m] = "follower"] /\ term' = [term EXCEPT ![m] = term[c]] /\ vote' = [vote EXCEPT ![m] = c]
    /\ UNCHANGED <<log, commit, ghost_leaders>>

Win(c) ==
    /\ role[c] = "candidate" /\ IsQuorum(c, {m \in Running : term[m] = term[c] /\ vote[m] = c})
    /\ role' = [role EXCEPT ![c] = "leader"] /\ ghost_leaders' = ghost_leaders \cup {<<term[c], c>>}
    /\ log' = [log EXCEPT ![c] = Append(@, [t |-> term[c], change |-> FALSE])]
    /\ UNCHANGED <<commit, term, vote>>

(* A member gives up its role, or learns the later term of member s. *)
StepDown(m, s) == (s = m \/ term[s] > term[m]) /\ Follow(m, term[s]) /\ UNCHANGED <<log, commit, ghost_leaders>>

------------------------------------------------------------------------------
(* THE HINT. Member m heeds a hint of op n if its log reaches that op, and has an uncommitted change up to there.
   Go: impl/consensus.changesUpTo *)
Heeds(m, n) == role[m] # "leader" /\ n <= Len(log[m]) /\ \E i \in commit[m] + 1 .. n : log[m][i].change

(* The member hands Raft an empty append after op n, as if from a leader of its own term. A candidate therefore becomes a
   follower, whether or not the append matches. Raft commits op n if it has the term that the hint of member s names.
   Go: impl/consensus.learnCommit *)
Matches(m, s, n) == log[m][n].t = log[s][n].t

AfterAppend(m) == Follow(m, term[m])

(* A hint names any op that s has committed, which covers delayed messages. It does not raise the member's term, because
   a pre-vote does not. *)
TakeHint(m, s, n) ==
    /\ n <= commit[s] /\ Heeds(m, n)
    /\ commit' = [commit EXCEPT ![m] = IF Matches(m, s, n) THEN n ELSE @]
    /\ AfterAppend(m) /\ UNCHANGED <<log, ghost_leaders>>

Next == \E m \in Running :
    \/ Campaign(m) \/ Win(m)
    \/ \E change \in BOOLEAN : Propose(m, change)
    \/ \E n \in DOMAIN log[m] : Commit(m, n)
    \/ \E s \in Running :
        \/ Vote(m, s) \/ StepDown(m, s)
        \/ \E n \in 0 .. Len(log[s]) : Replicate(s, m, n) \/ TakeHint(m, s, n)

Spec == Init /\ [][Next]_vars

------------------------------------------------------------------------------
(* THE GUARANTEES. *)
TypeOK == \A m \in Members : commit[m] \in 0 .. Len(log[m]) /\ Changes(m, Len(log[m])) \in 0 .. MaxChanges

(* No two members win the same term. *)
OneLeaderPerTerm == \A a, b \in ghost_leaders : a[1] = b[1] => a[2] = b[2]

(* No two members commit different ops at the same number. *)
CommitsAgree == \A a, b \in Members : \A n \in 1 .. Min(commit[a], commit[b]) : log[a][n] = log[b][n]

(* No election drops a committed op. *)
LeaderHasCommitted ==
    \A l \in Members : role[l] = "leader" /\ (\A m \in Members : term[m] <= term[l]) =>
        \A m \in Members : IsPrefix(Committed(m), log[l])

(* The members S have no leader. They are a quorum of the newest membership that they know, and one of its voters knows it. *)
IsLiveMajority(S) ==
    /\ \A m \in S : role[m] # "leader"
    /\ \E k \in S : k \in Voters(k) /\ IsQuorum(k, S) /\ \A m \in S : Stage(m) <= Stage(k)

(* A request for a pre-vote, or its answer, brings member m the current hint of member s, and m heeds it. *)
GetsHint(m, s) == Heeds(m, commit[s]) /\ (Asks(s, m) \/ Asks(m, s))

Elects(S) == \E c \in S : WinsPreVote(c, S) /\ \A s \in S : ~GetsHint(c, s)
Learns(S) == \E m, s \in S : GetsHint(m, s) /\ Matches(m, s, commit[s])

(* A live majority can elect a leader without the other members. Either one of them wins the votes, and no hint
   interrupts its campaign, or a hint raises a member's stage, which can happen only twice. *)
MajorityCanElect == \A S \in SUBSET Running : IsLiveMajority(S) => Elects(S) \/ Learns(S)

\* The words in which a counterexample reports these expressions.
\* HARM Elects: \E c \in S : WinsPreVote(c, S) /\ \A s \in S : ~GetsHint(c, s)  none of the members {S} can win their votes
\* HARM Learns: \E m, s \in S : GetsHint(m, s) /\ Matches(m, s, commit[s])  none of them learns of a membership change
\* HARM OneLeaderPerTerm: a[2] = b[2]  members {a[2]} and {b[2]} have both won the same term
\* STEP Propose    leader {l} journals an op (a membership change: {change})
\* STEP Replicate  member {m} takes the log of leader {l} up to op {n}, and its commit index
\* STEP Commit     leader {l} commits op {n}
\* STEP Campaign   member {c} wins a pre-vote, and campaigns
\* STEP Vote       member {m} votes for member {c}
\* STEP Win        member {c} becomes the leader
\* STEP StepDown   member {m} becomes a follower
\* STEP TakeHint   member {m} gets the hint that member {s} has committed op {n}
\* STATE commit[m]      commit index of member {m}
\* STATE term[m]        term of member {m}
\* STATE vote[m]        vote of member {m} (0: none)
\* STATE role[m]        role of member {m}
\* STATE ghost_leaders  -
==============================================================================
