package node

import "github.com/cespare/xxhash/v2"

// BootID identifies the machine's current boot. It changes when the machine starts and at no
// other time. It is 0 if the operating system does not provide one; a replica then treats
// every unclean restart as a power loss.
func BootID() uint64 {
	name, err := bootName()
	if err != nil || name == "" {
		return 0
	}
	return xxhash.Sum64String(name) | 1
}
