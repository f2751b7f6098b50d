package stream

import (
	"cmp"
	"math"
	"time"
)

const (
	// basePuts and maxPuts bound the adaptive limit.
	basePuts, maxPuts = 4, 16
	// putHeadroom is the ratio of the limit to the measured speedup. It sets how fast the limit rises, and how much slower
	// each PUT gets on a saturated link.
	putHeadroom = 1.5
)

// putLimit decides how many uploads may be in flight. A cloud store limits the speed of each request, so more PUTs give
// more throughput. On a saturated link they only slow each other down, which delays commits, and with them partition
// moves and the trimming of the WAL. The limit therefore follows the measured speedup. Engine.mu guards all fields.
//
// Each PUT's task reports its outcome through pipeline.finish. A failure resets the limit to its minimum, so that a
// store in trouble is not sent more requests.
type putLimit struct {
	puts        int // the current limit
	least, most int // the bounds of puts
	cfg         *Config
	walBytes    int64
	speed       float64 // bytes per second of one PUT at a concurrency of up to least; 0 = unknown
}

func newPutLimit(cfg *Config, walBytes int64) putLimit {
	l := putLimit{least: basePuts, most: maxPuts, cfg: cfg, walBytes: walBytes}
	if cfg.UploadConcurrency > 0 {
		l.least, l.most = cfg.UploadConcurrency, cfg.UploadConcurrency
	}
	l.reset()
	return l
}

// reset returns to the lowest limit.
func (l *putLimit) reset() { l.puts = l.least }

// observe adjusts the limit after a successful PUT of bytes that lasted took. busy is the sum of the time that all PUTs
// ran during it, so busy/took is the average number of PUTs in flight.
func (l *putLimit) observe(bytes int64, took, busy time.Duration) {
	if took <= 0 {
		return
	}
	speed, overlap := float64(bytes)/took.Seconds(), float64(busy)/float64(took)
	if overlap <= float64(l.least) {
		l.speed = max(speed, l.speed*7/8) // it falls slowly, so that an outage does not make later PUTs look fast
	}
	// speedup is the throughput of all PUTs together, as a multiple of the speed of one PUT at low concurrency.
	speedup := overlap * speed / max(speed, l.speed)
	l.puts = min(max(int(math.Round(putHeadroom*speedup)), l.least), l.most)
}

// objectBytes bounds an object. A PUT keeps its records in the WAL for a time that grows with its size, so with large
// objects a small WAL would limit the throughput however many PUTs overlap.
func (l *putLimit) objectBytes() int64 {
	if l.puts == l.least {
		return math.MaxInt64
	}
	// The limit includes putHeadroom, so the bytes in flight stay below half of the WAL, where backpressure starts.
	budget := min(l.walBytes, cmp.Or(l.cfg.maxPending(), l.walBytes)) / 3 * 2
	return min(budget, cmp.Or(l.cfg.lessLent(l.cfg.SlabPoolBytes), budget)) / int64(l.puts)
}

// maxPending returns MaxPendingBytes, reduced by the share of the WAL's buffers that is lent to clients at the moment.
func (c *Config) maxPending() int64 { return c.lessLent(c.MaxPendingBytes) }

// lessLent scales down a limit that was sized for the whole pool of WAL buffers (slabs), by the share of the pool that
// is lent to clients.
func (c *Config) lessLent(limit int64) int64 {
	if c.LentSlabBytes == nil || c.SlabPoolBytes == 0 {
		return limit
	}
	share := float64(c.LentSlabBytes()) / float64(c.SlabPoolBytes)
	return limit - int64(float64(limit)*share)
}
