package replica

import (
	"reflect"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	wholes = []reflect.Type{reflect.TypeFor[Replica](), reflect.TypeFor[member](), reflect.TypeFor[mode]()}
	parts  = []reflect.Type{
		reflect.TypeFor[baseCopy](), reflect.TypeFor[download](), reflect.TypeFor[offers](), reflect.TypeFor[fullDisk](),
		reflect.TypeFor[followers](), reflect.TypeFor[reads](), reflect.TypeFor[upkeep](), reflect.TypeFor[membership](),
	}
)

// maxPartInterface is the number of methods up to which an interface between two parts counts as narrow.
const maxPartInterface = 4

// ties lists what a part's fields lead to in this package, and should not: the replica, another part, or a wide interface.
func ties(part reflect.Type) (found []string) {
	seen := map[reflect.Type]bool{}
	var visit func(t reflect.Type)
	visit = func(t reflect.Type) {
		if seen[t] || t.PkgPath() != "" && t.PkgPath() != part.PkgPath() {
			return
		}
		seen[t] = true
		if t != part && slices.Contains(slices.Concat(wholes, parts), t) || t.Kind() == reflect.Interface && t.NumMethod() > maxPartInterface {
			found = append(found, t.Name())
			return
		}
		switch t.Kind() {
		case reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map:
			visit(t.Elem())
		case reflect.Struct:
			for field := range t.Fields() {
				visit(field.Type)
			}
		}
	}
	visit(part)
	return found
}

func TestPartsCannotReachEachOther(t *testing.T) {
	for _, part := range parts {
		require.Empty(t, ties(part), part.Name())
	}
	type tied struct {
		hosts  []purgeHost
		offers *offers
	}
	require.Equal(t, []string{"member", "offers"}, ties(reflect.TypeOf(tied{hosts: nil, offers: nil})))
}
