---------------------------- MODULE TraceJournals ----------------------------
(* Rules for the journals of a group, which Agreement takes on trust:

   1. An op whose policy is `persisted` commits only once a majority has fsynced
      it; see AgreedLog. Its reply needs that commit.
   2. A full replica may skip committed ops, as long as every majority has a
      replica without a gap. It then applies nothing until it has a snapshot; see
      SpaceGroup.

   Event fields are as in TraceGroupRules, and requests as in TraceRequests. *)
EXTENDS Integers, FiniteSets

VARIABLES
    fsynced,   \* [r, op, t]: replica r has fsynced its journal up to an op of term t
    gaps       \* the replicas that have skipped ops and have no snapshot yet

journalVars == <<fsynced, gaps>>

JournalsInit == fsynced = {} /\ gaps = {}

MajorityOf(voters) == voters \div 2 + 1

(* An acknowledgement may be in flight, so a report counts even after its replica
   has lost its disk. It is dropped once its op is committed. *)
TrackJournals(e, newIncarnation) ==
    /\ e.a \in {"Materialize", "PurgeBegin", "PurgeDuplicate"} => e.r \notin gaps
    /\ fsynced' = CASE newIncarnation -> {}
                    [] e.a = "JournalSync" -> fsynced \cup {[r |-> e.r, op |-> e.op, t |-> e.t]}
                    [] e.a = "Commit" -> {x \in fsynced : x.op > e.op}
                    [] OTHER -> fsynced
    /\ gaps' = CASE newIncarnation -> {}
                 [] e.a = "Skip" -> gaps \cup {e.r}
                 [] e.a \in {"CommitInstall", "Rejoin"} -> gaps \ {e.r}
                 [] OTHER -> gaps

(* Whether a request of kind k is fsynced before it is acknowledged, under the
   policies p. *)
NeedsFsync(k, p) ==
    CASE k \in {"append", "advance", "register"} -> p.messages
      [] k \in {"store", "delete", "poll"}       -> p.bookmarks
      [] k = "purge"                             -> p.messages \/ p.bookmarks
      [] OTHER                                   -> p.messages /\ p.bookmarks

(* The number of replicas that have fsynced op n of term t. A journal that ends in
   an earlier term holds another op with that number. *)
FsyncsOf(n, t) == Cardinality({x.r : x \in {y \in fsynced : y.op >= n /\ y.t >= t}})

(* The field of a rejection's report, which omits it if no replica has skipped. *)
GapsShown == IF gaps = {} THEN <<>> ELSE [gaps |-> gaps]
=============================================================================
