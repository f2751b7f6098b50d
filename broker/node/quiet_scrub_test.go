package node_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/objectstore"
)

// newScrubRig has uploaded 12 objects, and scrubs them at the given rate and period.
func newScrubRig(t *testing.T, rate int, period time.Duration) lossRig {
	r := lossRig{newTableRig(t, 1, 1, false, broker.Merge{Age: 24 * time.Hour, ReclaimDelay: 24 * time.Hour})}
	r.upload(12)
	for _, p := range r.list {
		p.cfg.Collect = node.Default(p.cfg.Memory).Collect
		p.cfg.ScrubRate = rate
		p.cfg.ScrubPeriod = period
	}
	r.crash()
	return r
}

func (r lossRig) storeRequests() uint64 {
	c := r.w.StoreCounts()
	return c.Puts + c.Gets + c.Heads + c.Lists + c.Deletes
}

func TestAnIdleServerIsQuietAndStillNoticesAMissingObject(t *testing.T) {
	r := newScrubRig(t, 16, 7*24*time.Hour)
	r.pass(2 * time.Minute)
	before := r.storeRequests()
	r.pass(10 * time.Minute)
	require.LessOrEqual(t, r.storeRequests()-before, uint64(10*10))
	require.Empty(t, r.health(r.list[0]).Problems)

	r.remove(r.keysWith(lossValue(0))...)
	r.until(21*time.Minute, "the loss is recorded", func() bool { return len(r.lost()) > 0 })
}

func TestTheScrubReadsEveryObjectOnceInItsPeriodAcrossRestarts(t *testing.T) {
	const period = 16 * time.Minute
	r := newScrubRig(t, 16, period)
	for offset := range 12 {
		for _, key := range r.keysWith(lossValue(offset)) {
			r.w.FlipObject(key, 40, 1)
		}
	}
	found := func() int {
		keys := map[string]bool{}
		for _, lost := range r.lost() {
			keys[lost.Key] = true
		}
		return len(keys)
	}
	r.pass(time.Minute)
	require.Less(t, found(), 12, "the first pass reads only the objects that are due")
	for range 3 {
		r.crash()
		r.pass(period / 3)
	}
	require.Equal(t, 12, found())
}

func TestHealthSaysThatTheScrubCannotKeepItsPeriod(t *testing.T) {
	for rate, tooSlow := range map[int]bool{1: true, 16: false} {
		r := newScrubRig(t, rate, 20*time.Second)
		r.pass(2 * time.Minute)
		require.Equal(t, tooSlow, r.health(r.list[0]).Fails(failing.ScrubSchedule), "rate %d", rate)
	}
}

// deniedObject is a store that refuses to read one object.
type deniedObject struct {
	objectstore.Store
	key *string
}

func (s deniedObject) GetRange(sc *host.Scope, key string, off int64, dst []byte) error {
	if key == *s.key {
		return errPolicy
	}
	return s.Store.GetRange(sc, key, off, dst)
}

func TestAnUnreadableObjectIsTriedAgainWithoutTheOthers(t *testing.T) {
	const period = 16 * time.Minute
	r := newScrubRig(t, 16, period)
	key := r.keysWith(lossValue(0))[0]
	denied := key
	r.wrap = func(_ host.Host, store objectstore.Store) objectstore.Store { return deniedObject{store, &denied} }
	r.crash()
	r.pass(2 * period)
	require.True(t, r.health(r.list[0]).Fails(failing.Scrub))
	before := r.w.StoreCounts().Gets
	r.pass(period)
	require.LessOrEqual(t, r.w.StoreCounts().Gets-before, uint64(2*12), "each of the others is read once or twice")

	denied = ""
	r.w.FlipObject(key, 40, 1)
	r.until(period/4, "the next pass finds the corruption", func() bool { return len(r.lost()) > 0 })
}
