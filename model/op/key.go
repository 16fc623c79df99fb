package op

import (
	"strconv"
	"strings"
)

// ConsumerKind says whether a bookmark belongs to a consumer or a group. The same rules hold for
// both.
type ConsumerKind uint8

const (
	Consumer ConsumerKind = iota
	Group
)

func (k ConsumerKind) String() string {
	if k == Group {
		return "group"
	}
	return "consumer"
}

// Key names the owner of a bookmark.
type Key struct {
	Kind ConsumerKind `json:"kind" cbor:"1,keyasint"`
	ID   uint32       `json:"id" cbor:"2,keyasint"`
}

// String prints a key as consumer-3 or group-3.
func (k Key) String() string { return k.Kind.String() + "-" + strconv.FormatUint(uint64(k.ID), 10) }

// Less orders keys: consumers before groups, then by id.
func (k Key) Less(o Key) bool {
	if k.Kind != o.Kind {
		return k.Kind < o.Kind
	}
	return k.ID < o.ID
}

// ParseKey is the inverse of Key.String. It returns the zero key and false for any other name.
func ParseKey(name string) (key Key, ok bool) {
	kind, digits, _ := strings.Cut(name, "-")
	if kind == Group.String() {
		key.Kind = Group
	} else if kind != Consumer.String() {
		return Key{}, false
	}
	id, err := strconv.ParseUint(digits, 10, 32)
	if err != nil {
		return Key{}, false
	}
	key.ID = uint32(id)
	return key, true
}
