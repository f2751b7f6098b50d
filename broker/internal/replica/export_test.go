package replica

import "github.com/weirmq/weir/controller/metadata"

// MovesMax is how many moves a broker drives at a time.
const MovesMax = movesMax

// Drives reports whether the task of a move would go on.
func (mgr *Manager) Drives(m metadata.Move) bool {
	_, still := mgr.mover.moveOf(m)
	return still
}
