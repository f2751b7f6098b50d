package zonalstores

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/sim"
	"github.com/weirmq/weir/wal/zonal"
)

// The default limits, with prices in tokens of the request budget. They are repeated here so that the budget check
// takes nothing from the code that it checks.
const (
	defaultCommitTokens = 0.45
	tokensPerMiB        = 1.25
	defaultObjectBytes  = 448 << 10
)

// Settings describe the zonal stores of a run. The zero value has none.
type Settings struct {
	Stores int `json:"stores"`           // in the zones that Zone names for 0, 1 and 2
	Victim int `json:"victim,omitempty"` // the zone whose store may lose copies or be replaced

	Latency sim.Latency `json:"latency,omitzero"`  // zero: that of the bucket
	Spared  bool        `json:"spared,omitempty"`  // outages of the bucket do not affect the zonal stores
	Refuses bool        `json:"refuses,omitempty"` // a store that is down returns errors, instead of staying silent

	MaxObjectBytes int     `json:"max_object_bytes,omitempty"` // 0: the default
	CommitTokens   float64 `json:"commit_tokens,omitempty"`    // 0: the default

	Faults []Fault `json:"faults,omitempty"`
	// AtRecovery are the faults of which each recovery may meet one or more: Away, Empty and Corrupt. Such an Away affects
	// only that recoverer, so the next one sees other stores.
	AtRecovery []Kind `json:"at_recovery,omitempty"`
}

// Fault is something that happens to the stores, or to their configuration.
type Fault struct {
	Kind Kind          `json:"kind"`
	At   time.Duration `json:"at_ns"` // since the clients began
	For  time.Duration `json:"for_ns,omitempty"`
	Zone int           `json:"zone,omitempty"` // for Away and Slow
}

// Kind is a kind of Fault.
type Kind string

// The kinds of fault.
const (
	Away    Kind = "away"     // one store is down for a while
	AllAway Kind = "all-away" // all are
	Slow    Kind = "slow"     // one store is slower than the bucket for a while
	Dead    Kind = "dead"     // the victim is lost for good, with its objects
	Empty   Kind = "empty"    // the victim loses its objects and its marker
	Corrupt Kind = "corrupt"  // a bit flips in the victim's newest copy of each WAL

	Add       Kind = "add"        // no store is configured until then
	Replace   Kind = "replace"    // the victim's zone gets a new store
	Remove    Kind = "remove"     // the victim is not configured for a while; this needs three stores
	RemoveAll Kind = "remove-all" // the running nodes have no stores for a while; a node that starts needs them
)

// Zone returns the name of a store's zone.
func Zone(i int) string { return fmt.Sprint("zone-", i) }

// Draw returns the stores of a run that has faults for the given duration.
func Draw(rng *rand.Rand, duration time.Duration) Settings {
	s := Settings{Stores: pick(rng, 2, 3, 3), Spared: rng.IntN(3) > 0, Refuses: rng.IntN(2) == 0}
	s.Victim = rng.IntN(s.Stores)
	s.Latency = pick(rng, sim.Latency{Min: time.Millisecond / 2, Max: time.Millisecond},
		sim.Latency{Min: 2 * time.Millisecond, Max: 4 * time.Millisecond, Tail: 10_000, Worst: 100 * time.Millisecond})
	s.MaxObjectBytes = pick(rng, 0, 0, 1<<10, 8<<10)
	s.CommitTokens = pick(rng, 0, 0, 1.0)
	for _, kind := range []Kind{Away, Away, AllAway, Slow, Dead, Empty, Corrupt, Add, Replace, Remove, RemoveAll} {
		if rng.IntN(3) > 0 || kind == Remove && s.Stores < 3 {
			continue
		}
		f := Fault{Kind: kind, At: time.Duration(rng.Int64N(int64(duration)))}
		switch kind {
		case Away, Slow:
			f.Zone = rng.IntN(s.Stores)
			f.For = someSeconds(rng)
		case AllAway, Remove, RemoveAll:
			f.For = someSeconds(rng)
		case Add:
			f.At /= 3 // so that most of the run has stores
		case Dead, Empty, Corrupt, Replace:
		}
		s.Faults = append(s.Faults, f)
	}
	for _, kind := range []Kind{Away, Empty, Corrupt} {
		if rng.IntN(3) > 0 {
			s.AtRecovery = append(s.AtRecovery, kind)
		}
	}
	return s
}

func pick[T any](rng *rand.Rand, values ...T) T { return values[rng.IntN(len(values))] }

// someSeconds may be more or less than the two seconds in which nodes notice a change.
func someSeconds(rng *rand.Rand) time.Duration {
	return time.Second/2 + time.Duration(rng.Int64N(int64(6*time.Second)))
}

// Drop removes the faults of some kinds.
func (s *Settings) Drop(kinds ...Kind) {
	s.Faults = slices.DeleteFunc(s.Faults, func(f Fault) bool { return slices.Contains(kinds, f.Kind) })
}

// Validate checks settings that were read from a plan.
func (s *Settings) Validate() error {
	if s.Stores == 0 && len(s.Faults)+len(s.AtRecovery) == 0 {
		return nil
	}
	isZone := func(i int) bool { return i >= 0 && i < s.Stores }
	if s.Stores < 2 || s.Stores > 3 || !isZone(s.Victim) {
		return errors.New("zonal: stores must be 2 or 3, and victim the index of one of them")
	}
	if s.Latency.Min < 0 || s.Latency.Max < s.Latency.Min || s.CommitTokens > 1 {
		return errors.New("zonal: latency must be a range, and commit_tokens at most 1")
	}
	for _, f := range s.Faults {
		known := slices.Contains([]Kind{Away, AllAway, Slow, Dead, Empty, Corrupt, Add, Replace, RemoveAll}, f.Kind)
		if !known && (f.Kind != Remove || s.Stores < 3) || !isZone(f.Zone) || f.At < 0 || f.For < 0 {
			return fmt.Errorf("zonal: the fault %+v needs a known kind, the zone of a store, and times that are not "+
				"negative; remove also needs three stores", f)
		}
	}
	for _, kind := range s.AtRecovery {
		if kind != Away && kind != Empty && kind != Corrupt {
			return fmt.Errorf("zonal: at_recovery has %q, but takes only away, empty and corrupt", kind)
		}
	}
	if err := s.limits().Validate(); err != nil {
		return fmt.Errorf("zonal: %w", err)
	}
	return nil
}

func (s *Settings) commitTokens() float64 {
	if s.CommitTokens == 0 {
		return defaultCommitTokens
	}
	return s.CommitTokens
}

// limits leaves the defaults to the node if the settings change neither.
func (s *Settings) limits() zonal.Limits {
	if s.MaxObjectBytes == 0 && s.CommitTokens == 0 {
		return zonal.Limits{}
	}
	limits := zonal.Limits{MaxObjectBytes: s.MaxObjectBytes, CommitTokens: s.commitTokens(), TokensPerMiB: tokensPerMiB}
	if limits.MaxObjectBytes == 0 {
		limits.MaxObjectBytes = defaultObjectBytes
	}
	return limits
}
