package devrun

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/fault/appfault"
)

// namedKinds are the faults that a real cluster can have, by the names of --without.
var namedKinds = []struct {
	name  string
	kinds appfault.Kind
}{
	{"kills", appfault.Crash},
	{"notices", appfault.SpotRelease},
	{"moves", appfault.Move},
	{"rebalances", appfault.GroupKinds},
	{"silences", appfault.Pause | appfault.Cut},
	{"lost-responses", appfault.LostResponse | appfault.HalfResponse | appfault.LostRequest | appfault.Reset},
}

// KindNames returns what KindsWithout takes.
func KindNames() (names []string) {
	for _, k := range namedKinds {
		names = append(names, k.name)
	}
	return names
}

// KindsWithout returns all kinds of faults but some.
func KindsWithout(names []string) (kinds appfault.Kind, _ error) {
	for _, name := range names {
		if !slices.Contains(KindNames(), name) {
			return 0, fmt.Errorf("--without %q: use any of %s", name, strings.Join(KindNames(), ", "))
		}
	}
	for _, k := range namedKinds {
		if !slices.Contains(names, k.name) {
			kinds |= k.kinds
		}
	}
	return kinds, nil
}
