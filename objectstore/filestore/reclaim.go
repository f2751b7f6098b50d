package filestore

import (
	"path"
	"time"

	"github.com/weirmq/weir/internal/host"
)

const (
	// reclaimStep bytes are freed at a time, with reclaimPause after each step. Smaller files are simply removed. A WAL
	// sync on the same disk may wait for one step, and a step of this size takes little longer than a sync.
	reclaimStep  = 256 << 10
	reclaimPause = 2 * time.Millisecond
	// A step grows by one byte for each lagPerStep bytes by which the volume's free space has fallen since its peak. The
	// pace thus rises until it matches that of all writers to the volume, in any process.
	lagPerStep = 256
	// spaceToPace is the free space below which nothing is held back. On a small volume it is a quarter.
	spaceToPace = 4 << 30
	// deletedPrefix begins the name of a temporary file whose object is durably deleted.
	deletedPrefix = "deleted-"
)

// reclaimer frees the space of deleted objects in small steps. A file system that is mounted with discard passes freed
// blocks on to the device, and many devices serve no write meanwhile: removing one large file holds up a WAL on the
// same disk for tens of milliseconds.
//
// Its task exists only while files wait. Errors are not reported, because the objects are already deleted: a file that
// cannot be shrunk is freed whole, and one that cannot be removed is left to the next session.
type reclaimer struct {
	s    *Store
	step int64 // reclaimStep, or less in a simulation, whose objects are small

	mu      host.Mutex // guards the fields below
	waiting []string   // paths, oldest first
	running bool
}

func (r *reclaimer) init(s *Store) {
	r.s = s
	r.step = reclaimStep
	if host.Buggify(s.h, "filestore.reclaim.small") {
		r.step = 2 << 10
	}
	r.mu.Init(s.h)
}

// spareSpace returns the volume's free space, and whether that is enough to delay freeing more.
func (r *reclaimer) spareSpace() (free int64, enough bool) {
	free, total, err := r.s.vol.Space()
	return free, err == nil && total > 0 && free >= min(spaceToPace, total/4)
}

// retain gives the object at p a temporary second name, so that removing p frees nothing. It returns that name, or ""
// if the object is to be freed at once.
func (r *reclaimer) retain(p string) string {
	f, err := r.s.vol.Open(p, host.ReadOnly)
	if err != nil {
		return ""
	}
	size, err := f.Size()
	_ = f.Close() // read only: a failed close loses nothing
	if err != nil || size <= r.step {
		return ""
	}
	temp := path.Join(r.s.temp, r.s.uniqueName())
	if r.s.vol.Link(p, temp) != nil {
		return ""
	}
	return temp
}

// adopt takes over the temporary file at p, and reports whether it could. The deletion of the file's object must be
// durable, or a crash could bring the object back with a part cut off.
func (r *reclaimer) adopt(p string) bool {
	if r.s.temp == "" { // the volume is too full to begin a session
		return false
	}
	name := path.Join(r.s.temp, deletedPrefix+r.s.uniqueName())
	if r.s.vol.Rename(p, name) != nil {
		return false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.waiting = append(r.waiting, name)
	if !r.running {
		r.running = true
		r.s.h.Go(nil, "filestore.reclaim", r.run)
	}
	return true
}

// close removes the waiting files at once.
func (r *reclaimer) close() {
	r.mu.Lock()
	waiting := r.waiting
	r.waiting = nil
	r.mu.Unlock()
	for _, p := range waiting {
		_ = r.s.vol.Remove(p)
	}
}

// oldest returns the file to free next. If there is none, the task must end.
func (r *reclaimer) oldest() (p string, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running = len(r.waiting) > 0
	if !r.running {
		return "", false
	}
	return r.waiting[0], true
}

// forget takes p, the oldest file, off the list unless close has done so.
func (r *reclaimer) forget(p string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.waiting) > 0 && r.waiting[0] == p {
		r.waiting = r.waiting[1:]
	}
}

func (r *reclaimer) run(sc *host.Scope) {
	pace := reclaimPace{r: r}
	for p, ok := r.oldest(); ok && sc.Err() == nil; p, ok = r.oldest() {
		r.free(sc, p, &pace)
		r.forget(p)
	}
}

// free removes the file at p and shrinks it step by step. Closing it frees the rest.
func (r *reclaimer) free(sc *host.Scope, p string, pace *reclaimPace) {
	f, err := r.s.vol.Open(p, 0)
	_ = r.s.vol.Remove(p)
	if err != nil {
		return
	}
	defer func() { _ = f.Close() }()
	left, err := f.Size()
	// A reader, or a backup made of hard links, must keep all the bytes. The pace still applies to such a file, because
	// a host that cannot tell treats every file so.
	shrink := host.IsLastReference(f)
	for err == nil && left > 0 {
		left -= pace.take(sc, left)
		if shrink && left > 0 {
			// The sync keeps a journal from gathering many steps and discarding them together.
			shrink = f.Resize(left) == nil && f.Sync() == nil
		}
	}
}

// reclaimPace divides the work of one run of the reclaimer's task into steps. A step may span several files.
type reclaimPace struct {
	r        *reclaimer
	peakFree int64 // the most free space that the run has seen
	left     int64 // bytes of the current step
}

// take waits until some of the wanted bytes may be freed, and returns how many.
func (p *reclaimPace) take(sc *host.Scope, wanted int64) int64 {
	if p.left == 0 {
		free, enough := p.r.spareSpace()
		if !enough || p.r.s.h.Sleep(sc, reclaimPause) != nil {
			return wanted
		}
		p.peakFree = max(p.peakFree, free)
		p.left = p.r.step + (p.peakFree-free)/lagPerStep
	}
	n := min(wanted, p.left)
	p.left -= n
	return n
}
