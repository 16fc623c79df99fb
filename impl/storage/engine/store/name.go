package store

import (
	"fmt"

	"purgelab/impl/storage/record"
	"purgelab/model/op"
)

// Name identifies a log in a Store. A log holds one purge generation of one data directory of one
// replica, so several replicas can share a Store without a clash of names.
type Name struct {
	record.Identity
	// Directory is 0 for the data directory that the replica was created with, and random for
	// each later one, so that a name is never used again after its log was dropped.
	Directory  uint64
	Generation op.Generation
}

const nameFormat = "c%x-r%d-p%d-i%d-d%x-g%d"

// String returns the name as a Store sees it.
func (n Name) String() string {
	return fmt.Sprintf(nameFormat, n.Cluster, n.Replica, n.Partition, n.Incarnation, n.Directory, n.Generation)
}

// Prefix returns the name prefix that all logs of this replica and incarnation share, and no other
// log has.
func (n Name) Prefix() string {
	return fmt.Sprintf("c%x-r%d-p%d-i%d-", n.Cluster, n.Replica, n.Partition, n.Incarnation)
}

// ParseName is the inverse of String.
func ParseName(s string) (n Name, ok bool) {
	_, err := fmt.Sscanf(s, nameFormat, &n.Cluster, &n.Replica, &n.Partition, &n.Incarnation, &n.Directory, &n.Generation)
	return n, err == nil && n.String() == s
}
