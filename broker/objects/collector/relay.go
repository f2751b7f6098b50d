package collector

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/zone"
)

// relayUseMax is well above the time for which a relay object may be read. An early delete would only cost a direct
// copy (rule 102).
const relayUseMax = 5 * time.Second

// relayObjects finds the relay objects that their brokers have not deleted.
type relayObjects struct {
	// When each key was first listed, for those of the previous sweep and of this one.
	previous, current map[string]host.Time
}

func (r *relayObjects) beginSweep() { r.previous, r.current = r.current, map[string]host.Time{} }

// garbage reports whether a key is a relay object of an epoch that has ended, or one that an earlier sweep has seen.
func (r *relayObjects) garbage(s *metadata.State, key string, now host.Time) bool {
	if !strings.HasPrefix(key, zone.RelayPrefix) {
		return false
	}
	cluster, _ := s.Cluster()
	epoch, ok := zone.RelayEpoch(cluster.String(), key)
	if !ok {
		return false
	}
	firstListed := cmp.Or(r.previous[key], now)
	r.current[key] = firstListed
	live := slices.ContainsFunc(s.Brokers(), func(b metadata.Broker) bool { return b.Live && b.Epoch == epoch })
	return !live || now.Sub(firstListed) >= relayUseMax
}
