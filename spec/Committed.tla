------------------------------ MODULE Committed ------------------------------
(* The ops of the log, and what the contract says that each should do.

     [k |-> "append", id, n]       n messages; id is the session, or NoSession
     [k |-> "store", key, g, o]    a bookmark; g = -1 for a bare offset
     [k |-> "commit", key, n, at]  an auto-commit poll of at most n messages;
                                   at = -1, unless a defect fixes the offset
     [k |-> "delete", key]         deletes a bookmark
     [k |-> "advance", o]          DeleteRecords; o = -1 is the end
     [k |-> "purge", g]            a purge that starts generation g
     [k |-> "settle", g]           a purge whose precondition fails
     [k |-> "other"]               any op without effect
     [k |-> "begin", o]            starts an incarnation (see OrderedGroup)

   The payload of a message is the number of the op that appended it. *)
EXTENDS Contract

CONSTANT NoSession

AppendOp(id, n)     == [k |-> "append", id |-> id, n |-> n]
StoreOp(key, g, o)  == [k |-> "store", key |-> key, g |-> g, o |-> o]
CommitOp(key, n)    == [k |-> "commit", key |-> key, n |-> n, at |-> -1]
DeleteOp(key)       == [k |-> "delete", key |-> key]
AdvanceOp(o)        == [k |-> "advance", o |-> o]
PurgeOp(g)          == [k |-> "purge", g |-> g]
SettleOp(g)         == [k |-> "settle", g |-> g]
OtherOp             == [k |-> "other"]
BeginOp(o)          == [k |-> "begin", o |-> o]

(* Op n as a request of the contract. *)
RequestOf(n, o) ==
    CASE o.k = "append"  -> [f |-> "append", batch |-> [j \in 1 .. o.n |-> n], t |-> 0]
      [] o.k = "store"   -> [f |-> "store", key |-> o.key,
                             pos |-> IF o.g = -1 THEN Bare(o.o) ELSE [i |-> 1, g |-> o.g, o |-> o.o]]
      [] o.k = "commit"  -> [f |-> "poll", key |-> o.key, strategy |-> "next", max |-> o.n,
                             reset |-> "earliest", auto |-> "yes"]
      [] o.k = "delete"  -> [f |-> "delete", key |-> o.key]
      [] o.k = "advance" -> [f |-> "delete-records", pos |-> Bare(o.o), expected |-> Anything]
      [] o.k = "purge"   -> [f |-> "purge", g |-> o.g, expected |-> Anything]
      [] o.k = "settle"  -> [f |-> "purge", g |-> o.g, expected |-> Nothing]
      [] o.k = "other"   -> [f |-> "none"]

ActionOf(o) ==
    CASE o.k = "append"  -> "AppendMessages"
      [] o.k = "store"   -> "StoreBookmark"
      [] o.k = "commit"  -> "PollAutoCommit"
      [] o.k = "delete"  -> "DeleteBookmark"
      [] o.k = "advance" -> "DeleteRecords"
      [] o.k \in {"purge", "settle"} -> "Purge"

CallerOf(o) == IF o.k = "append" THEN o.id ELSE NoSession

(* The contract's next state and reply, [c, r], for op o with number n in state
   c. *)
Upon(c, n, o) ==
    IF o.k = "other" THEN Gives(c, NoReply)
    ELSE IF CallerOf(o) = NoSession THEN Do(c, RequestOf(n, o))
    ELSE IF c.sess[CallerOf(o)].reply # NoReply THEN Gives(c, ReplyAgain(c, CallerOf(o)))
    ELSE DoNumbered(c, CallerOf(o), RequestOf(n, o))

(* hist[n + 1] is the contract's state after op n. Each entry is computed from
   the last, so that TLC never folds the whole log. Trace validation replaces
   this operator. *)
Remember(hist, n, o) == Append(hist, Upon(hist[Len(hist)], n, o).c)

(* The request and reply of op n, in the form of Partition's `last`. *)
Seen(hist, n, o, before) ==
    LET c == hist[Len(hist)]
    IN IF o.k = "other" THEN before
       ELSE IF CallerOf(o) # NoSession /\ c.sess[CallerOf(o)].reply # NoReply
       THEN [a |-> "Repeat", s |-> CallerOf(o), q |-> [f |-> "repeat"], r |-> Upon(c, n, o).r]
       ELSE [a |-> ActionOf(o), s |-> CallerOf(o), q |-> RequestOf(n, o), r |-> Upon(c, n, o).r]
=============================================================================
