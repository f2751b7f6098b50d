package api

import (
	"bytes"
	"time"
)

// RecoveryStall says for how long a broker's recovery of a WAL has made no progress.
type RecoveryStall struct {
	WAL        [16]byte
	Generation int64
	For        time.Duration
}

const recoveryStallBytes = 32

// noStallsAndAFlag follows the level in a heartbeat that has StoreCannotFence and no stalls.
var noStallsAndAFlag = []byte{0, 0, 0, 0, 1}

// heartbeatTail writes the fields that older releases neither send nor read.
func (w *writer) heartbeatTail(q *HeartbeatRequest) {
	if len(q.RecoveryStalls) == 0 && !q.StoreCannotFence {
		w.trailingLevel(q.MaxLevel)
		return
	}
	w.u32(q.MaxLevel)
	w.u32(uint32(len(q.RecoveryStalls)))
	for _, stall := range q.RecoveryStalls {
		*w = append(*w, stall.WAL[:]...)
		w.u64(uint64(stall.Generation))
		w.u64(uint64(stall.For))
	}
	if q.StoreCannotFence {
		w.u8(1)
	}
}

func (r *reader) heartbeatTail(q *HeartbeatRequest) {
	q.MaxLevel = r.trailingLevel()
	if len(r.p) < 4+recoveryStallBytes && !bytes.Equal(r.p, noStallsAndAFlag) {
		return
	}
	for range r.count(recoveryStallBytes) {
		var stall RecoveryStall
		copy(stall.WAL[:], r.take(len(stall.WAL)))
		stall.Generation = int64(r.u64())
		stall.For = time.Duration(r.u64())
		q.RecoveryStalls = append(q.RecoveryStalls, stall)
	}
	q.StoreCannotFence = len(r.p) > 0 && r.u8() == 1
}
