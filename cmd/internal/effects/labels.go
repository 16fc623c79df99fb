package effects

import (
	"cmp"

	"purgelab/impl/sim"
	"purgelab/impl/transfer"
)

// Label returns the text that output shows for a counter of sim.Effects. The
// counter's own name is a key that also appears in JSON output, so it cannot change.
func Label(name string) string { return cmp.Or(labels[name], name) }

// labels holds the display text of each sim.Effects counter whose name does not explain itself.
var labels = map[string]string{
	"messages lost":                                "network messages lost",
	"messages duplicated":                          "network messages duplicated",
	"messages slowed":                              "network messages delayed",
	"messages cut off":                             "network messages dropped by a partition",
	"messages to the dead":                         "network messages sent to a stopped node",
	"slow syncs":                                   "slow fsyncs",
	"crashes at a disk call":                       "crashes during a disk call",
	"crashes in recovery":                          "crashes during recovery",
	"restarts over a disk":                         "reboots after disk I/O errors",
	"rotten bytes of the journal":                  "corrupted bytes in journals",
	"rotten bytes of messages":                     "corrupted bytes in segments",
	"rotten bytes of bookmarks":                    "corrupted bytes in bookmarks",
	"rotten bytes of records":                      "corrupted bytes in record files",
	"foreign disks put in":                         "disks of another replica inserted",
	"foreign disks refused":                        "disks of another replica rejected",
	"disks of the plane replaced":                  "metadata disks replaced",
	"rotten bytes of the plane":                    "corrupted bytes in metadata journals",
	"replicas of the plane that lost their memory": "metadata replicas that may have lost writes",
	"replicas of the plane rejoined":               "metadata replicas rejoined",
	"replicas stopped by them":                     "replicas stopped by corruption",
	"replicas that lost their memory":              "replicas that may have lost writes",
	"op numbers begun anew":                        "restarts of op numbering",
	"suspects rejoined":                            "replicas rejoined",
	"memberships changed":                          "membership changes",
	"incarnations begun":                           "new incarnations",
	"unknown outcomes":                             "operations with unknown outcome",
	"answers not awaited":                          "requests sent without awaiting a reply",
	"requests repeated":                            "requests retried",
	"purges asked again":                           "purge requests resent",
	"leaders replaced":                             "leader changes",
	"crashes amid a topic's purge":                 "crashes during a topic purge",
	"replicas of deleted partitions":               "replicas stopped by partition deletion",
	"partitions created again":                     "partitions recreated",
	"transfers offered":                            "snapshots offered",
	"transfers resumed elsewhere":                  "transfers resumed from another sender",
	"purges amid a transfer":                       "purges during a transfer",
	"chunks flipped in a transfer":                 "snapshot chunks corrupted in transit",
	"manifests flipped in a transfer":              "snapshot manifests corrupted in transit",
	"late messages of a transfer":                  "transfer messages delivered late",

	sim.Refused(transfer.Suspect):          "transfers rejected: sender may have lost writes",
	sim.Refused(transfer.Recovering):       "transfers rejected: sender is recovering",
	sim.Refused(transfer.Behind):           "transfers rejected: sender is behind",
	sim.Refused(transfer.TooLarge):         "transfers rejected: too large",
	sim.Refused(transfer.OlderIncarnation): "transfers rejected: older incarnation",
	sim.Refused(transfer.OtherIncarnation): "transfers rejected: different incarnation",
	sim.Refused(transfer.NotAbove):         "transfers rejected: snapshot is not newer",
	sim.Refused(transfer.Rewinds):          "transfers rejected: state would move backwards",
	sim.Refused(transfer.Contradiction):    "transfers rejected: inconsistent snapshot",
	sim.Refused(transfer.AnotherOffer):     "transfers rejected: chunk of another snapshot",
	sim.Refused(transfer.WrongChecksum):    "transfers rejected: checksum mismatch",
	sim.Refused(transfer.WrongChunk):       "transfers rejected: unexpected chunk",
}
