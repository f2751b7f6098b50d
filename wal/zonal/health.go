package zonal

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/backoff"
	"github.com/weirmq/weir/internal/host"
)

const (
	// A store that misses a PUT is the last choice for a while, which doubles with each miss in a row. Each new trial
	// costs one commit a hedge, so a store that stays slow costs about one hedge a minute. avoidMin is longer than the
	// node's watcher needs to find a store down, so a dead store gets no second trial.
	avoidMin = 5 * time.Second
	avoidMax = time.Minute
	// laggingMisses is how many misses in a row make a store unusable while it is avoided. One or two may be its normal
	// tail latency, and with a list of two stores every object would then go to the bucket.
	laggingMisses = 3
)

// Health is what a node knows about how well one zonal store responds. The writer uses it to choose stores, so that a
// dead or slow store delays one commit and not each. It affects only latency: no decision about durability reads it.
//
// The node's watcher calls SetDown, the writer reports its PUTs, and the health report reads. Any task may call it.
type Health struct {
	mu         host.Mutex
	down       bool      // the last read of the marker failed, or the store is no longer the one that lists name
	misses     int       // PUTs in a row that failed, or that a hedge overtook
	lastMiss   host.Time // when the latest miss was counted
	avoidUntil host.Time
}

// NewHealth returns the Health of a store that has not failed yet.
func NewHealth(h host.Host) *Health {
	health := &Health{}
	health.mu.Init(h)
	return health
}

// SetDown records whether the store is known not to work.
func (h *Health) SetDown(down bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.down = down
}

// Lagging reports whether the store's recent PUTs have all failed or been too slow. The verdict expires if the writer
// has had no occasion to try the store again.
func (h *Health) Lagging(now host.Time) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.misses >= laggingMisses && now < h.avoidUntil.Add(avoidMax)
}

func (h *Health) succeeded() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.misses = 0
	h.avoidUntil = 0
}

// missed records a PUT that failed or was overtaken. PUTs that were in flight together count once, so that one hiccup
// under load is not mistaken for a lasting fault.
func (h *Health) missed(began, now host.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if began < h.lastMiss {
		return
	}
	h.misses++
	h.lastMiss = now
	h.avoidUntil = now.Add(backoff.Exponential{Min: avoidMin, Max: avoidMax}.Delay(h.misses))
}

// rank orders stores from the first choice to the last.
type rank uint8

const (
	rankLocal rank = iota
	rankRemote
	rankAvoided
	rankUnusable
)

func (s *Store) rank(now host.Time) rank {
	if s.Objects == nil {
		return rankUnusable
	}
	h := s.Health
	h.mu.Lock()
	defer h.mu.Unlock()
	switch avoided := now < h.avoidUntil; {
	case h.down, avoided && h.misses >= laggingMisses:
		return rankUnusable
	case avoided:
		return rankAvoided
	case s.Local:
		return rankLocal
	}
	return rankRemote
}

// byPreference returns the stores in the order in which to try them.
func byPreference(stores []*Store, now host.Time) []*Store {
	sorted := slices.Clone(stores)
	slices.SortStableFunc(sorted, func(a, b *Store) int { return cmp.Compare(a.rank(now), b.rank(now)) })
	return sorted
}
