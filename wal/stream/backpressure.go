package stream

import (
	"time"

	"github.com/weirmq/weir/internal/host"
)

// backpressure slows appends down when uploads fall behind. Without it, producers would fill the WAL at full speed and
// then all stall until an upload freed space. The level rises from 0, with the WAL half full, to 1, with the WAL full.
// For an object WAL it also rises as the bytes pending upload go from half of Config.MaxPendingBytes to all of it. At
// level x, appends are admitted at
//
//	remaining space / (x * duration of an upload)
//
// so the remaining space outlasts the uploads in flight, however fast the store is.
//
// Each appending task calls admit before it hands its entry to the WAL, so an append that times out here has written
// nothing. Tasks that commit an upload or trim the WAL call release. Engine.mu guards all fields.
type backpressure struct {
	e          *Engine
	uploadTime time.Duration // moving average, from the start of a full-size PUT to its commit
	next       host.Time     // when the next append is admitted
	releases   uint64        // counts the times that space was freed; each voids all reserved admission times
}

const (
	// maxLevel bounds the delay. Beyond it, appends trickle in until the WAL itself makes them wait.
	maxLevel = 63.0 / 64
	// timerSlack is the shortest delay worth a timer. Shorter delays add up.
	timerSlack = time.Millisecond
)

// level returns the backpressure level and the number of bytes between levels 0 and 1.
func (b *backpressure) level() (level, span float64) {
	e := b.e
	capacity := float64(e.ringBytes)
	span = capacity * 7 / 16 // the last sixteenth is the WAL's reserve
	if e.full() {
		level = (float64(e.newest-e.trimmed) - capacity/2) / span
	}
	if half := float64(e.cfg.maxPending()) / 2; half > 0 && float64(e.pending)/half-1 > level {
		level, span = float64(e.pending)/half-1, half
	}
	return min(level, 1), span
}

// reserve returns when an append of size bytes is admitted, or 0 for at once.
func (b *backpressure) reserve(size int) host.Time {
	level, span := b.level()
	if level == 0 {
		return 0
	}
	level = min(level, maxLevel)
	now := b.e.h.Now()
	at := max(b.next, now.Add(-timerSlack))
	b.next = at.Add(time.Duration(float64(size) * level * float64(b.uploadTime) / ((1 - level) * span)))
	if at <= now.Add(timerSlack) {
		return 0
	}
	return at
}

// admit delays an append of size bytes until its admission time, and fails if until passes first. The caller must hold
// Engine.mu, which is released during the wait.
func (b *backpressure) admit(sc *host.Scope, until host.Time, size int) error {
	e := b.e
	for e.cfg.MaxPendingBytes > 0 && e.uploads.storeFull && !e.closed && e.dead == nil {
		// The store is full. An object WAL writes to a store too, so further appends would use up the headroom.
		if err := e.room.Wait(sc, until); err != nil {
			return err
		}
	}
	at := b.reserve(size)
	if at == 0 {
		return nil
	}
	// cost is the interval that this append has reserved, and by which it delays the appends after it.
	began, releases, cost := e.h.Now(), b.releases, b.next.Sub(at)
	for at > e.h.Now() && !e.closed && e.dead == nil {
		wake := at
		if until != 0 {
			wake = min(at, until)
		}
		err := e.room.Wait(sc, wake)
		e.stats.BackpressureTime += e.h.Now().Sub(began)
		began = e.h.Now()
		if releases != b.releases {
			at, releases = b.reserve(size), b.releases
			cost = b.next.Sub(at)
		} else if err != nil && (wake < at || sc.Err() != nil) {
			b.next = b.next.Add(-cost) // appends that time out must not delay their own retries
			return err
		}
	}
	return nil
}

// release wakes the waiting appends after space was freed, so that each reserves a new admission time.
func (b *backpressure) release() {
	b.next = 0
	b.releases++
	b.e.room.Broadcast()
}

// observe adds the duration of p's upload to the moving average, unless p is small. A sample counts for at most four
// times the average, so that one outage moves it only a little.
func (b *backpressure) observe(p *plan) {
	if p.bytes >= b.e.uploads.usualBytes()/2 {
		took := min(b.e.h.Now().Sub(p.began), 4*b.uploadTime)
		b.uploadTime += (max(took, timerSlack) - b.uploadTime) / 4
	}
}
