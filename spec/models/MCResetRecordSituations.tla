----------------------- MODULE MCResetRecordSituations ----------------------
(* Steps of one replica that a sample must reach. manifest.json says which, and how often. *)
EXTENDS ResetRecord

CrashDuringCleanup == last'.a \in {"ProcessCrash", "PowerLoss"} /\ work.step # "none"
FailedPurgeStep    == last'.a \in {"StepFails", "SyncFails", "RecordNotSynced"} /\ work.step # "none"
PurgeOfMessages    == last'.a = "UnlinkSegments" /\ disk.segs.es # <<>>
=============================================================================
