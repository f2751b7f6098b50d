package bucket

import (
	"sync/atomic"
	"time"

	"github.com/weirmq/weir/internal/host"
)

// MarkerPace keeps a node's writes of the marker apart, for a store that limits the writes to one key. Two nodes can
// still collide; the store then throttles one, which retries. A nil MarkerPace delays nothing.
type MarkerPace struct {
	interval time.Duration
	next     atomic.Int64 // the host.Time from which the next write may start
}

// NewMarkerPace returns a pace of one write in each interval, or nil without an interval.
func NewMarkerPace(interval time.Duration) *MarkerPace {
	if interval <= 0 {
		return nil
	}
	return &MarkerPace{interval: interval}
}

// wait returns the time until the next write may start.
func (p *MarkerPace) wait(h host.Host) time.Duration {
	if p == nil {
		return 0
	}
	return max(host.Time(p.next.Load()).Sub(h.Now()), 0)
}

// written notes that the marker was written age ago, and delays the next write accordingly.
func (p *MarkerPace) written(h host.Host, age time.Duration) {
	if p != nil && p.interval-age > p.wait(h) {
		p.next.Store(int64(h.Now().Add(p.interval - age)))
	}
}

// found notes the write of a marker that was read from the store, which an earlier process or another node may have
// made. Its time was taken before the request and perhaps on another clock, so the write is assumed to have landed an
// interval later. A wrong clock delays the next write by at most one interval.
func (p *MarkerPace) found(h host.Host, m Marker) {
	if p != nil {
		landed := time.UnixMilli(m.WallMs).Add(p.interval)
		p.written(h, max(h.Wall().Sub(landed), 0))
	}
}
