----------------------------- MODULE MCCompaction -----------------------------
(* Kafka's rules for compaction, and wrong variants of the rule that waits for every
   replica. A configuration puts each in the place of one operator of Compaction. *)
EXTENDS Compaction

(* A committed value is hidden only in a log of five records. These logs are too many,
   so the models keep to those that can show it. *)
TwoTransactions ==
    \A i \in DOMAIN history :
        history[i] \in <<{"transactional"}, {"value", "commit"}, {"value", "commit"}, {"transactional"}, Markers>>[i]

(* In Kafka, a tombstone or a marker expires by time alone. No leader collects
   reports, and a committed value stays transactional. *)
ByTimeAlone(i)     == TRUE
NothingReported(r) == 0
StillTransactional == "transactional"

(* The leader waits only for the replicas that are in sync. *)
OnlyInSync(l) == {r \in DOMAIN reports[l] : InSync(r)}

(* A replica reports how far it has copied. *)
CopiedOffset(r) == Len(disk[r].records)

(* It reports a pass before the fsync. *)
UnsyncedPass(r) == log[r].cleaned

(* An added replica does not hold the limit back until it has reported. *)
NotAwaited == MaxRecords

(* The leader does not notice that a replica has lost its log. *)
OldReport(r) == reports[leader][r]

(* A former leader goes on collecting reports. *)
OldReports(l) == reports[l]

(* The cleaner lets an aborted value replace earlier records. *)
AlsoAborted(s, n) == {i \in Readable(s) \cup Having(s, "abort") : i <= n}

(* The other replicas stay away for ever. *)
OnlyFirst == {1}
==============================================================================
