package filestore

import (
	"slices"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

const (
	// paceStep bytes are written and synced at a time. It is a multiple of every alignment that direct I/O asks for.
	paceStep = 256 << 10
	// sharedStep is the step of puts that overlap. They do not pause.
	sharedStep = 512 << 10
	// pacePauseMax keeps a step that met a stalled disk from doubling that stall.
	pacePauseMax = 10 * time.Millisecond
	// paceTime is how long a put is paced at most. On a disk with slow syncs, it would otherwise miss its deadline.
	paceTime = 5 * time.Second
)

// pacedFile writes one object so that a WAL on the same disk keeps short syncs. Such a sync queues behind the writes in
// flight, and then flushes all that the disk has cached, of any file. While the object can wait (objectstore.CanWait),
// it is therefore written in small steps. Each is synced, and then leaves the disk alone for as long as it took.
type pacedFile struct {
	host.File
	s     *Store
	sc    *host.Scope
	body  objectstore.Body
	until host.Time
}

func newPacedFile(s *Store, sc *host.Scope, f host.File, body objectstore.Body) *pacedFile {
	return &pacedFile{File: f, s: s, sc: sc, body: body, until: s.h.Now().Add(paceTime)}
}

// WriteAt implements host.File. It leaves the sync of the object's last step to the caller.
func (f *pacedFile) WriteAt(p []byte, off int64) (written int, err error) {
	if f.s.h.Now() >= f.until || !objectstore.CanWait(f.body) {
		return f.File.WriteAt(p, off)
	}
	stepBytes, pauseMax := paceStep, pacePauseMax
	// Puts overlap when the pace is too slow for the load. Uploads would then lag until several of them hurry at once,
	// which stalls the WAL for longer than no pacing would.
	if f.s.puts.Load() > 1 {
		stepBytes, pauseMax = sharedStep, 0
	}
	for step := range slices.Chunk(p, stepBytes) {
		began := f.s.h.Now()
		n, err := f.File.WriteAt(step, off+int64(written))
		written += n
		if err != nil || off+int64(written) >= f.body.Size() {
			return written, err
		}
		if err := f.Sync(); err != nil {
			return written, err
		}
		if err := f.s.h.Sleep(f.sc, min(f.s.h.Now().Sub(began), pauseMax)); err != nil {
			return written, err
		}
	}
	return written, nil
}
