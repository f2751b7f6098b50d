package merge

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

func TestPolicy(t *testing.T) {
	const mib, none = 1 << 20, metadatapb.ReplaceKind_REPLACE_KIND_NONE
	type root = metadata.Root
	sparse := usage{live: mib, recordBytes: mib, smallBytes: mib, runs: 1000, joinable: 900}
	busy := func(bytes uint64) usage { return usage{live: bytes, recordBytes: bytes, runs: 1, joinable: 1} }
	for name, c := range map[string]struct {
		count int
		root  root
		use   usage
		want  metadatapb.ReplaceKind
		after time.Duration
	}{
		"small runs by count":      {64, root{}, sparse, kindCopy, 0},
		"small runs by extents":    {10, root{Streams: 10_000}, sparse, kindCopy, 0},
		"small runs by age":        {3, root{}, sparse, kindCopy, 10 * time.Minute},
		"large runs by count":      {64, root{}, busy(mib), kindIndex, 0},
		"large runs never by age":  {63, root{}, busy(mib), none, 0},
		"a copy would not shrink":  {64, root{Size: 8 * mib}, usage{live: 8 * mib}, kindIndex, 0},
		"manifests":                {64, root{Manifest: true}, sparse, kindIndex, 0},
		"half expired":             {1, root{Payload: 2 * mib}, busy(mib), kindCopy, 90 * time.Second},
		"mostly live":              {1, root{Payload: 10 * mib}, busy(9 * mib), none, 0},
		"expired part of a copy":   {1, root{Payload: 10 * mib, Tier: 1}, busy(9 * mib), kindCopy, 24 * time.Hour},
		"half of a copy":           {1, root{Payload: 2 * mib, Tier: 1}, busy(mib), kindCopy, 90 * time.Second},
		"half of a longer copy":    {1, root{Payload: 2 * mib, Tier: 2}, busy(mib), kindCopy, 12 * time.Minute},
		"half of the longest copy": {1, root{Payload: 2 * mib, Tier: 30}, busy(mib), kindCopy, 24 * time.Hour},
		"deleted, small store":     {2, root{Payload: 10 * mib, Purge: true}, busy(9 * mib), kindCopy, 0},
		"deleted, large store":     {50, root{Payload: 10 * mib, Purge: true}, busy(9 * mib), none, 0},
		"dead below a manifest": {
			1, root{Payload: 999 * mib, Size: mib, Manifest: true}, busy(990 * mib), kindPrune, 90 * time.Second,
		},
	} {
		t.Run(name, func(t *testing.T) {
			var roots []root
			use := usages{}
			for i := range c.count {
				c.root.ID, c.root.Measured = metadata.ObjectID{Epoch: 1, Seq: uint64(i)}, true
				roots, use[c.root.ID] = append(roots, c.root), &c.use
			}
			p := newPolicy(Config{}.withDefaults())
			for elapsed := time.Duration(0); elapsed < 25*time.Hour; elapsed += 30 * time.Second {
				if plans := p.plans(host.Time(1).Add(elapsed), roots, use, 10_000); len(plans) > 0 {
					require.Len(t, plans, 1)
					require.Equal(t, c.want, plans[0].kind)
					require.Equal(t, c.after, elapsed)
					require.Equal(t, roots, plans[0].inputs)
					return
				}
			}
			require.Equal(t, c.want, none)
		})
	}
}

// expireCopy lets the records of one copy expire in steps over span. It returns the bytes rewritten per byte of the
// copy, and the longest time for which more than 1/64 of the stored object was dead.
func expireCopy(cfg Config, tier uint32, span time.Duration, steps int64) (amplification float64, kept time.Duration) {
	const size, round = 8 << 20, 15 * time.Second
	p := newPolicy(cfg.withDefaults())
	root := metadata.Root{ID: metadata.ObjectID{Epoch: 1}, Measured: true, Tier: tier, Payload: size}
	var clean time.Duration
	for elapsed := time.Duration(0); elapsed < span; elapsed += round {
		live := uint64(size - size*int64(elapsed/(span/time.Duration(steps)))/steps)
		if root.Payload-live <= root.Payload/64 {
			clean = elapsed
		}
		kept = max(kept, elapsed-clean)
		if len(p.plans(host.Time(1).Add(elapsed), []metadata.Root{root}, usages{root.ID: {live: live}}, 1)) > 0 {
			amplification += float64(live) / size
			root.ID.Seq++
			root.Payload, clean = live, elapsed
		}
	}
	return amplification, kept
}

func TestAnExpiringCopyIsRarelyRewrittenAndLeavesWithinADay(t *testing.T) {
	const day = 24 * time.Hour
	for name, c := range map[string]struct {
		tier  uint32
		span  time.Duration
		steps int64
		most  float64
	}{
		"ten minutes":           {1, 10 * time.Minute, 200, 0},
		"eighty minutes":        {2, 80 * time.Minute, 200, 0},
		"half a day":            {3, day / 2, 200, 0},
		"three days":            {4, 3 * day, 200, 1},
		"slower than its tier":  {1, day / 2, 200, 1.5},
		"bursts between pauses": {1, 5 * time.Hour, 50, 1.5},
	} {
		t.Run(name, func(t *testing.T) {
			amplification, kept := expireCopy(Config{}, c.tier, c.span, c.steps)
			require.LessOrEqual(t, amplification, c.most)
			require.LessOrEqual(t, kept, day+time.Minute)
		})
	}
	eager, _ := expireCopy(Config{ExpireDelay: 90 * time.Second}, 2, 80*time.Minute, 200)
	require.Greater(t, eager, 10.0, "without the delay")
}
