------------------------- MODULE MCOrderedSituations ------------------------
(* Steps of one replica that a sample must reach. manifest.json says which, and how often. *)
EXTENDS Ordered

Crashes == last'.a \in {"ProcessCrash", "PowerLoss"}

CrashDuringPurge  == Crashes /\ Running /\ disk.marker.st = "begun"
CrashDuringReplay == Crashes /\ up = "replay"
PurgeOfBookmark   == last'.a = "PurgeBegin" /\ \E k \in Keys : mem.bm[k].o # -1
RetryOverMessages == last'.a = "PurgeDuplicate" /\ mem.end > mem.start
BootWithMessages  == last'.a = "Boot" /\ mem'.end > mem'.start
=============================================================================
