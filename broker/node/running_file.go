package node

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/weirmq/weir/internal/host"
)

// ErrCopiedData is returned for a copy of the data directory of a node that had not stopped. Nothing was written.
var ErrCopiedData = errors.New("node: this data directory was copied from a node that was running or had crashed")

const (
	runningName     = "running"
	runningTemp     = "running.new"
	runningFormat   = "weir-running 1\nborn %d\nstore %x\n"
	runningBytesMax = 256
)

// runningFile detects a data directory that was copied from a running node. Such a copy lacks the records acknowledged
// since, and would reuse their offsets (rule 57). The bucket cannot tell it from the original, because records are
// acknowledged before they reach the bucket.
//
// The file exists from a node's start to its clean stop, and contains its own creation time. A copy of the file has a
// different creation time, which refuseCopy notices at the next start. The file is only a guard: if it is missing or
// corrupt, the node starts.
type runningFile struct{ n *Node }

// running is the content of the file.
type running struct {
	born  int64  // the file's creation time, in Unix nanoseconds
	store uint32 // checksum of the object store's name
}

func (r running) encode() []byte {
	body := fmt.Sprintf(runningFormat, r.born, r.store)
	return fmt.Appendf(nil, "%scrc32c %08x\n", body, checksum(body))
}

func decodeRunning(raw []byte) (r running, ok bool) {
	_, err := fmt.Fscanf(strings.NewReader(string(raw)), runningFormat, &r.born, &r.store)
	return r, err == nil && string(r.encode()) == string(raw)
}

// expected returns what a file would hold if this node had written it.
func (f runningFile) expected(name string) (running, error) {
	vol, ok := f.n.node.(host.BirthTimes)
	if !ok || f.n.cfg.Store == nil { // the embedded store is copied with the directory
		return running{}, errors.ErrUnsupported
	}
	born, err := vol.BirthTime(name)
	return running{born: born.UnixNano(), store: checksum(f.n.cfg.Store.Name())}, err
}

// read returns the file's content, and the content that it would have if this node had written it here. ok is false if
// either is unknown.
func (f runningFile) read() (found, want running, ok bool) {
	want, err := f.expected(runningName)
	if err != nil {
		return found, want, false
	}
	file, err := f.n.node.Open(runningName, host.ReadOnly)
	if err != nil {
		return found, want, false
	}
	defer func() { _ = file.Close() }() // nothing was written
	raw := make([]byte, runningBytesMax)
	size, err := file.ReadAt(raw, 0)
	found, ok = decodeRunning(raw[:size])
	return found, want, ok && (err == nil || errors.Is(err, io.EOF))
}

// refuseCopy returns ErrCopiedData if the data directory is a copy that would use the original's object store. A copy
// that is given another store harms nobody, and is allowed.
func (f runningFile) refuseCopy(*host.Scope) error {
	if !f.n.known || f.n.cfg.AdoptCopy {
		return nil
	}
	found, want, ok := f.read()
	if !ok || found.born == want.born || found.store != want.store {
		return nil
	}
	ifLost := "stop every node and run weir restore with a new --data, which reuses no offset"
	if f.n.cfg.ClusterListen != "" {
		ifLost = "join the other controllers with a new --data; if they are lost too, run weir restore"
	}
	return fmt.Errorf("%w. The original may have acknowledged records since, and the copy would reuse their offsets. "+
		"Start the original directory instead. If the copy was taken after the original's last run ended, start it once "+
		"with --adopt-copy. If the original ran on and is lost, keep this copy, %s", ErrCopiedData, ifLost)
}

// create writes the file unless it is already correct. It does nothing on a volume without creation times, or with the
// embedded store.
func (f runningFile) create() {
	if _, ok := f.n.node.(host.BirthTimes); !ok || f.n.cfg.Store == nil {
		return
	}
	if found, want, ok := f.read(); ok && found == want {
		return
	}
	if err := f.write(); err != nil {
		f.n.h.Log().Warn("a copy of this data directory may not be recognized as one", "error", err)
	}
}

func (f runningFile) write() error {
	temp, err := f.n.node.Open(runningTemp, host.Create)
	if err != nil {
		return err
	}
	if err := temp.Close(); err != nil {
		return err
	}
	r, err := f.expected(runningTemp) // the rename keeps the birth time
	if err != nil {
		return err
	}
	return replaceFile(f.n.node, runningTemp, runningName, r.encode())
}

// remove deletes the file at a clean stop, so that the directory may be moved or copied. The first copy to start then
// claims a broker epoch in the bucket, which makes the other copies stale.
func (f runningFile) remove() {
	err := f.n.node.Remove(runningName)
	if err == nil {
		err = f.n.node.SyncDir("")
	}
	if err != nil && !errors.Is(err, host.ErrNotExist) {
		f.n.h.Log().Warn("could not mark the data directory as stopped; a copy of it will need --adopt-copy", "error", err)
	}
}
