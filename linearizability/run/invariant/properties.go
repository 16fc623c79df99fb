package invariant

import (
	"purgelab/impl/replica"
	"purgelab/linearizability/internal/property"
)

// Names lists the properties that are checked on the replicas of a simulated run of the ordered design.
var Names = For(replica.Ordered)

// Installs lists the additional properties that a run of any design checks if it has state transfers.
var Installs = Transfers(replica.ResetRecord)

// For returns the properties that are checked in every run of a purge design.
func For(d replica.Design) []string { return property.Names(d.String(), false) }

// Transfers returns the additional properties that are checked in a design's runs with state transfers.
func Transfers(d replica.Design) []string { return property.Names(d.String(), true) }
