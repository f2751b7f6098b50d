package replica

import "github.com/weirmq/weir/controller/metadata"

// MovesMax is how many moves a broker drives at a time.
const MovesMax = movesMax

// Drives reports whether the task of a move would go on.
func (mgr *Manager) Drives(m metadata.Move) bool {
	_, still := mgr.mover.moveOf(m)
	return still
}

// SyncedLogStart returns the log start offset after it has been compared with the metadata's.
func (p *Partition) SyncedLogStart() int64 {
	p.syncLogStart()
	return p.logStartOffset()
}

// CutRead keeps the first n chunks of a result, as a read_committed fetch does.
func (f *Fetch) CutRead(out *ReadResult, n int) { f.cutRead(out, n) }
