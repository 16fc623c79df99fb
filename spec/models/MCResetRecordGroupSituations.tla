-------------------- MODULE MCResetRecordGroupSituations --------------------
(* Steps of a group that a sample must reach. manifest.json says which, and how often. *)
EXTENDS ResetRecordGroup

PurgeOfMessages == last'.a = "PurgeLocally" /\ rep[last'.r].msgs # <<>>
DifferentFloors == last'.a = "PurgeLocally" /\ ~BoundaryAgreement'
=============================================================================
