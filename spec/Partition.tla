------------------------------ MODULE Partition ------------------------------
(* The client contract of one partition as a state machine, which the `ordered`
   design refines. Each request takes effect in one step. A request may also be
   lost; its outcome is then unknown, and it takes effect once, later or never.
   If a majority of the replicas may have lost writes, the partition continues
   in a new incarnation from the log of one of them.

   last = [a, s, q, r] holds the action, its session, the request and the reply.
   No action reads it, so models leave it out of their view. *)
EXTENDS Contract

CONSTANTS
    NoSession,   \* the caller of a request without a sequence number
    Open,        \* the sequence of sessions that are already registered
    Requests,    \* every request that a client may send
    Begins,      \* whether new incarnations can start
    MayLack(_)   \* whether a new incarnation may lack the effect of a request, as
                 \* under the `replicated` policy

VARIABLES
    core,        \* the state of the contract
    sent,        \* for each session, its request of unknown outcome: [q, done, i],
                 \* with the incarnation that it names
    loose,       \* requests without a session, and asynchronous auto-commits, that are
                 \* still in flight
    past,        \* the states from which the next incarnation may start
    last

vars == <<core, sent, loose, past, last>>

NoRequest == [q |-> [f |-> "none"], done |-> FALSE, i |-> 0]
Callers   == Sessions \cup {NoSession}

Of(f) == {q \in Requests : q.f = f}
Appends         == Of("append")
Polls           == {q \in Of("poll") : q.auto # "yes"}
AutoCommitPolls == {q \in Of("poll") : q.auto = "yes"}
Stores          == Of("store")
Deletes         == Of("delete")
Gets            == Of("get")
Lists           == Of("list")
Cuts            == Of("delete-records")
Purges          == Of("purge")
Mutations       == {q \in Requests : Mutates(q)}

Refusals == {"Transient", "NotLeader", "NotReady", "StorageError"}

(* A model replaces these operators to bound its state space. *)
MayLose(q) == TRUE
MayDo(q) == TRUE

MayBegin == TRUE
Ends == 0 .. 0   \* the offsets up to which two incarnations may be known to match

(* Updates `past`. Once a persisted request has had an effect, no earlier state
   can come back. *)
Keep(q) ==
    past' = IF ~(Begins /\ MayBegin') THEN {}
            ELSE IF core' = core THEN past
            ELSE IF MayLack(q) THEN past \cup {core'}
            ELSE {core'}

Saw(a, s, q, r) == last' = [a |-> a, s |-> s, q |-> q, r |-> r]

Init ==
    /\ core = Fresh(Open)
    /\ sent = [s \in Sessions |-> NoRequest]
    /\ loose = {}
    /\ past = IF Begins /\ MayBegin THEN {core} ELSE {}
    /\ last = [a |-> "Init", s |-> NoSession, q |-> NoRequest.q, r |-> NoReply]

(* A mutation whose reply arrives. A session has at most one request in flight. *)
Mutate(a, s, q) ==
    /\ MayDo(q)
    /\ LET d == IF s = NoSession THEN Do(core, q) ELSE DoNumbered(core, s, q)
       IN /\ core' = d.c
          /\ Saw(a, s, q, d.r)
    /\ IF s = NoSession THEN TRUE
       ELSE Numbered(q) /\ core.sess[s].st # "none" /\ sent[s] = NoRequest
    /\ Keep(q)
    /\ UNCHANGED <<sent, loose>>

(* A read changes nothing. *)
Look(a, q) ==
    /\ Saw(a, NoSession, q, Do(core, q).r)
    /\ UNCHANGED <<core, sent, loose, past>>

-----------------------------------------------------------------------------
(* ACTION Register
   A client opens a session. If the table is full, the least recently used
   session expires.
   Go: impl/replica/internal/session.Register *)
Register(s) ==
    /\ core.sess[s].st = "none"
    /\ core' = DoRegister(core, s)
    /\ Keep([f |-> "register"])
    /\ Saw("Register", s, [f |-> "register"], [code |-> "ok"])
    /\ UNCHANGED <<sent, loose>>

(* ACTION AppendMessages
   A client appends a batch at the end offset.
   Go: impl/replica/internal/rules.Mutate *)
AppendMessages(s, q) ==
    /\ q.f = "append"
    /\ Mutate("AppendMessages", s, q)

(* ACTION Poll
   A client reads records. With asynchronous auto-commit, the commit stays in
   flight.
   Go: impl/replica/internal/rules.PlanPoll *)
Poll(q) ==
    /\ q.f = "poll" /\ q.auto # "yes"
    /\ LET d == Do(core, q)
       IN /\ Saw("Poll", NoSession, q, d.r)
          /\ loose' = IF q.auto = "async" /\ d.r.code = "ok" /\ d.r.n > 0
                      THEN loose \cup {[f |-> "raise", key |-> q.key,
                                        pos |-> [d.r.pos EXCEPT !.o = @ + d.r.n - 1]]}
                      ELSE loose
    /\ UNCHANGED <<core, sent, past>>

(* ACTION PollAutoCommit
   A client reads records, and the same step raises its bookmark to the last of
   them.
   Go: impl/replica/internal/rules.autoCommit *)
PollAutoCommit(s, q) ==
    /\ q.f = "poll" /\ q.auto = "yes"
    /\ Mutate("PollAutoCommit", s, q)

(* ACTION PollAutoCommitGone
   As PollAutoCommit, but the records are deleted before the replica can read
   them. The reply is Gone.
   Go: impl/replica.lostRange *)
PollAutoCommitGone(s, q) ==
    /\ q.f = "poll" /\ q.auto = "yes"
    /\ LET d == IF s = NoSession THEN Do(core, q) ELSE DoNumbered(core, s, q)
       IN /\ d.r.code = "ok" /\ d.r.n > 0
          /\ core' = d.c
          /\ Saw("PollAutoCommitGone", s, q, [code |-> "Gone", pos |-> d.r.pos, n |-> d.r.n])
    /\ IF s = NoSession THEN TRUE
       ELSE core.sess[s].st # "none" /\ sent[s] = NoRequest
    /\ Keep(q)
    /\ UNCHANGED <<sent, loose>>

(* ACTION StoreBookmark
   A client sets a bookmark, which may move back.
   Go: impl/replica/internal/rules.Mutate *)
StoreBookmark(s, q) ==
    /\ q.f = "store"
    /\ Mutate("StoreBookmark", s, q)

(* ACTION DeleteBookmark
   A client deletes a bookmark.
   Go: impl/replica/internal/rules.Mutate *)
DeleteBookmark(s, q) ==
    /\ q.f = "delete"
    /\ Mutate("DeleteBookmark", s, q)

(* ACTION GetBookmark
   A client reads a bookmark.
   Go: impl/replica/internal/rules.LookUp *)
GetBookmark(q) ==
    /\ q.f = "get"
    /\ Look("GetBookmark", q)

(* ACTION ListOffsets
   A client asks for the earliest offset, the latest, or the first at a
   timestamp.
   Go: impl/replica/internal/rules.LookUp *)
ListOffsets(q) ==
    /\ q.f = "list"
    /\ Look("ListOffsets", q)

(* ACTION DeleteRecords
   A client moves the start offset up to a cutoff. Bookmarks stay.
   Go: impl/replica/internal/rules.deleteRecords *)
DeleteRecords(s, q) ==
    /\ q.f = "delete-records"
    /\ Mutate("DeleteRecords", s, q)

(* ACTION Purge
   A client drops all messages and bookmarks in one step, which starts a
   generation.
   Go: impl/replica.applyPurge *)
Purge(s, q) ==
    /\ q.f = "purge"
    /\ Mutate("Purge", s, q)

(* ACTION Repeat
   A client resends its last answered request, and gets the same reply.
   Go: impl/replica/internal/session.Check *)
Repeat(s) ==
    /\ sent[s] = NoRequest
    /\ (core.sess[s].st = "expired" \/ core.sess[s].reply # NoReply)
    /\ Saw("Repeat", s, [f |-> "repeat"], ReplyAgain(core, s))
    /\ UNCHANGED <<core, sent, loose, past>>

(* ACTION RepeatOlder
   The network delivers an earlier request of a session again. It is refused.
   Go: impl/replica/internal/session.Check *)
RepeatOlder(s) ==
    /\ core.sess[s].older
    /\ Saw("RepeatOlder", s, [f |-> "repeat"], [code |-> "StaleSequence"])
    /\ UNCHANGED <<core, sent, loose, past>>

(* ACTION Refuse
   A replica refuses a request before proposing it, so the request certainly has
   no effect.
   Go: impl/replica.admit *)
Refuse(code) ==
    /\ code \in Refusals
    /\ Saw("Refuse", NoSession, [f |-> "any"], [code |-> code])
    /\ UNCHANGED <<core, sent, loose, past>>

(* ACTION Misdirect
   A request names an older incarnation. It has no effect.
   Go: impl/replica/internal/rules.Refusal *)
Misdirect ==
    /\ core.inc > 1
    /\ Saw("Misdirect", NoSession, [f |-> "any"], Fails(core, "StaleIncarnation").r)
    /\ UNCHANGED <<core, sent, loose, past>>

(* ACTION Lose
   A client stops waiting for a mutation that is in flight, so its outcome is
   unknown. Without a session, this also models a request that asks for no
   acknowledgement. *)
Lose(s, q) ==
    /\ MayLose(q)
    /\ IF s = NoSession
       THEN /\ loose' = loose \cup {q}
            /\ UNCHANGED sent
       ELSE /\ Numbered(q)
            /\ core.sess[s].st # "none"
            /\ sent[s] = NoRequest
            /\ sent' = [sent EXCEPT ![s] = [q |-> q, done |-> FALSE, i |-> core.inc]]
            /\ UNCHANGED loose
    /\ Saw("Lose", s, q, [code |-> "unknown"])
    /\ UNCHANGED <<core, past>>

(* ACTION LateNumbered
   A session's request of unknown outcome takes effect, and its reply is lost. *)
LateNumbered(s) ==
    /\ sent[s] # NoRequest
    /\ ~sent[s].done
    /\ sent[s].i = core.inc
    /\ MayDo(sent[s].q)
    /\ core' = DoNumbered(core, s, sent[s].q).c
    /\ Keep(sent[s].q)
    /\ sent' = [sent EXCEPT ![s].done = TRUE]
    /\ Saw("LateNumbered", s, sent[s].q, NoReply)
    /\ UNCHANGED loose

(* ACTION LateLoose
   A request of unknown outcome that has no session takes effect, once. *)
LateLoose ==
    /\ \E q \in loose :
        /\ MayDo(q)
        /\ core' = Do(core, q).c
        /\ Keep(q)
        /\ loose' = loose \ {q}
        /\ Saw("LateLoose", NoSession, q, NoReply)
    /\ UNCHANGED sent

(* ACTION Drop
   A request of unknown outcome that has no session is lost for good. *)
Drop ==
    /\ \E q \in loose :
        /\ loose' = loose \ {q}
        /\ Saw("Drop", NoSession, q, NoReply)
    /\ UNCHANGED <<core, sent, past>>

(* ACTION Retry
   A client resends its unanswered request. It is executed unless it already
   was, in which case the client gets the first reply. It is refused if it names
   an older incarnation.
   Go: impl/replica/internal/session.Check *)
Retry(s) ==
    /\ sent[s] # NoRequest
    /\ (sent[s].done \/ MayDo(sent[s].q))
    /\ LET d == IF sent[s].i # core.inc THEN Fails(core, "StaleIncarnation")
                ELSE IF sent[s].done THEN Gives(core, ReplyAgain(core, s))
                ELSE DoNumbered(core, s, sent[s].q)
       IN /\ core' = d.c
          /\ Saw("Retry", s, sent[s].q, d.r)
    /\ Keep(sent[s].q)
    /\ sent' = [sent EXCEPT ![s] = NoRequest]
    /\ UNCHANGED loose

(* The offsets up to which two incarnations may be known to match, if the new one
   starts in state c. Only the past state k is common to both. *)
Matching(k, c) == 0 .. End(k)

(* ACTION NewIncarnation
   A majority of the replicas may have lost writes, so the metadata plane starts
   an incarnation from the log of one. That log gives a past state, perhaps
   followed by a request q that was never acknowledged. The two incarnations are
   known to match up to offset o, so positions below it stay valid. Requests in
   flight name the old incarnation and are lost, except purge intents, which the
   metadata plane keeps.
   Go: impl/replica.lineage.open *)
NewIncarnation(q, o) ==
    /\ Begins /\ MayBegin
    /\ q = NoRequest.q \/ (q \in Mutations /\ MayLose(q) /\ MayDo(q))
    /\ \E k \in past :
        LET c == IF q = NoRequest.q THEN k ELSE Do(k, q).c
        IN /\ o \in Matching(k, c)
           /\ core' = Begin(c, k.gen, o)
           /\ Saw("NewIncarnation", NoSession, [f |-> "new-incarnation", kept |-> k, q |-> q, o |-> o], NoReply)
    /\ past' = IF MayBegin' THEN {core'} ELSE {}
    /\ loose' = {x \in loose : x.f = "purge"}
    /\ UNCHANGED sent

Next ==
    \/ \E s \in Sessions : Register(s)
    \/ \E s \in Callers, q \in Appends : AppendMessages(s, q)
    \/ \E q \in Polls : Poll(q)
    \/ \E s \in Callers, q \in AutoCommitPolls : PollAutoCommit(s, q)
    \/ \E s \in Callers, q \in AutoCommitPolls : PollAutoCommitGone(s, q)
    \/ \E s \in Callers, q \in Stores : StoreBookmark(s, q)
    \/ \E s \in Callers, q \in Deletes : DeleteBookmark(s, q)
    \/ \E q \in Gets : GetBookmark(q)
    \/ \E q \in Lists : ListOffsets(q)
    \/ \E s \in Callers, q \in Cuts : DeleteRecords(s, q)
    \/ \E s \in Callers, q \in Purges : Purge(s, q)
    \/ \E s \in Sessions : Repeat(s)
    \/ \E s \in Sessions : RepeatOlder(s)
    \/ \E code \in Refusals : Refuse(code)
    \/ \E s \in Callers, q \in Mutations : Lose(s, q)
    \/ \E s \in Sessions : LateNumbered(s)
    \/ LateLoose
    \/ Drop
    \/ \E s \in Sessions : Retry(s)
    \/ Misdirect
    \/ \E q \in Mutations \cup {NoRequest.q}, o \in Ends : NewIncarnation(q, o)

Spec == Init /\ [][Next]_vars

(* Next, with the action selected by the name in `last`. A refinement check then
   evaluates one action instead of all. *)
Named ==
    LET a == last'.a
        s == last'.s
        q == last'.q
    IN CASE a = "Register"       -> Register(s)
         [] a = "AppendMessages" -> q \in Appends /\ AppendMessages(s, q)
         [] a = "Poll"           -> q \in Polls /\ Poll(q)
         [] a = "PollAutoCommit" -> q \in AutoCommitPolls /\ PollAutoCommit(s, q)
         [] a = "PollAutoCommitGone" -> q \in AutoCommitPolls /\ PollAutoCommitGone(s, q)
         [] a = "StoreBookmark"  -> q \in Stores /\ StoreBookmark(s, q)
         [] a = "DeleteBookmark" -> q \in Deletes /\ DeleteBookmark(s, q)
         [] a = "GetBookmark"    -> q \in Gets /\ GetBookmark(q)
         [] a = "ListOffsets"    -> q \in Lists /\ ListOffsets(q)
         [] a = "DeleteRecords"  -> q \in Cuts /\ DeleteRecords(s, q)
         [] a = "Purge"          -> q \in Purges /\ Purge(s, q)
         [] a = "Repeat"         -> Repeat(s)
         [] a = "RepeatOlder"    -> RepeatOlder(s)
         [] a = "Refuse"         -> Refuse(last'.r.code)
         [] a = "Lose"           -> q \in Mutations /\ Lose(s, q)
         [] a = "LateNumbered"   -> LateNumbered(s)
         [] a = "LateLoose"      -> LateLoose
         [] a = "Drop"           -> Drop
         [] a = "Retry"          -> Retry(s)
         [] a = "Misdirect"      -> Misdirect
         [] a = "NewIncarnation" -> NewIncarnation(q.q, q.o)
         [] OTHER                -> FALSE

(* Every step is one that the contract allows. Stuttering is tested first, because
   most steps of a design do not change the contract's state. *)
NamedSpec == Init /\ [][UNCHANGED vars \/ Named]_vars

\* The words in which a counterexample reports these expressions.
\* TERM last'  what the client sees
\* REFERENCE [a |-> a, s |-> s, q |-> q, r |-> r]  the contract's reply
\* HARM Poll: last' = [a |-> a, s |-> s, q |-> q, r |-> r]  a poll gets a wrong reply: the contract answers {r.code} at offset {r.pos.o} of generation {r.pos.g}, with a message count of {r.n}

\* A view may omit what only describes the latest step.
\* LABEL last
=============================================================================
