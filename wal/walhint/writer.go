package walhint

import (
	"fmt"
	"time"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/failing"
	"github.com/weirmq/weir/wal"
)

// retryDelay is how long a Writer does without its file after an error.
const retryDelay = time.Minute

// Writer keeps the hint file of one WAL up to date. The hint records how far the WAL is durable, so that a recovery can
// tell a WAL that has lost its end from one that ends there (rule 56).
//
// A hint must never be ahead of the WAL, so call Record only after the sync. After a write error the Writer removes the
// file, because a hint that has fallen behind could pass for complete. It has no lock, and one task at a time may use
// it.
type Writer struct {
	h    host.Host
	vol  host.Volume
	name string
	hint Hint
	buf  [size]byte

	file     host.File // nil until it is created, and after an error
	createAt host.Time
}

// NewWriter returns a writer whose hints are copies of hint with the position filled in.
func NewWriter(h host.Host, vol host.Volume, name string, hint Hint) *Writer {
	hint.Boot = host.BootOf(h.Disk())
	return &Writer{h: h, vol: vol, name: name, hint: hint}
}

// Record stores the position below which the WAL is durable. It returns an error only if an overwrite fails. If the
// file cannot be created, as on a full volume, the Writer goes on without it and tries again later.
func (w *Writer) Record(durable wal.Position) error {
	w.hint.Durable = durable
	w.hint.encode(&w.buf)
	if w.file == nil {
		w.tryCreate()
		return nil
	}
	if _, err := w.file.WriteAt(w.buf[:], 0); err != nil {
		w.discard(err)
		return fmt.Errorf("write %s: %w", w.name, err)
	}
	return nil
}

func (w *Writer) tryCreate() {
	if w.h.Now() < w.createAt {
		return
	}
	if err := w.create(); err != nil {
		w.discard(err)
		return
	}
	failing.WALHint.Report(w.h.Log(), nil)
}

// create syncs the file's name and size, so that later hints survive a power loss once the kernel writes them back.
func (w *Writer) create() error {
	file, err := w.vol.Open(w.name, host.Create)
	if err != nil {
		return err
	}
	w.file = file
	if _, err := file.WriteAt(w.buf[:], 0); err != nil {
		return err
	}
	if err := file.Sync(); err != nil {
		return err
	}
	return w.vol.SyncDir("")
}

// discard removes the file, because an outdated hint would pass for complete.
func (w *Writer) discard(cause error) {
	w.Close()
	_ = w.vol.Remove(w.name) // if this fails too, the old hint is still true
	w.createAt = w.h.Now().Add(retryDelay)
	failing.WALHint.Every(retryDelay).Report(w.h.Log(), cause)
	w.h.Log().Warn("failed to write the WAL's durable position hint; recovery cannot verify the end of the WAL without it",
		"file", w.name, "error", cause)
}

// Close closes the file. The hint stays.
func (w *Writer) Close() {
	if w.file != nil {
		_ = w.file.Close() // a hint promises no durability
		w.file = nil
	}
}
