package workload

import (
	"slices"

	"github.com/weirmq/weir/sim/check"
)

const (
	oracleUnacknowledged = "online:UnacknowledgedLost"
	workUnacknowledged   = "batches with acks=0 that had to arrive"
)

// requireEarlierUnacknowledged is called when the current connection has brought an acknowledgement for a partition.
//
// A broker appends the batches of a connection in order, and closes the connection if one with acks=0 fails. So no
// fault has touched those that went to that partition on this connection before, and they must be durable too.
func (a *actor) requireEarlierUnacknowledged(p check.Partition) {
	l := a.wire.line
	l.unacknowledged = slices.DeleteFunc(l.unacknowledged, func(op check.Op) bool {
		if op.Partition != p {
			return false
		}
		a.c.exercised.Add(workUnacknowledged, 1)
		for _, v := range op.Values {
			if a.c.durable.at(v) == 0 {
				a.c.fail(oracleUnacknowledged, "%s was sent to %s with acks=0 and is not stored, although %s has "+
					"acknowledged a later batch of the same connection", v, p, l.addr)
			}
		}
		return true
	})
}
