package check

import "math"

// Limits of one search. porcupine keeps a bit set of a window's operations for each
// state it has seen, so memory grows with the square of the window, and time with
// the operations that are open at once.
const (
	windowOpsMax     = 20_000
	windowClientsMax = 16
	windowOpsLeast   = 1_000 // however many clients
	windowOpsEnough  = 128   // from here on the first quiet point ends a window
)

// windows cuts a partition's operations, in the order of their positions. A history
// that has an order has it in every window, so a cut anywhere raises no false alarm.
// It may hide an order that contradicts itself across the cut, but not where the log
// was quiet: everything before had returned when anything after was called. So a window
// ends at a quiet point, and at another only when it has met its limits.
//
// A stale read that returns later disturbs no quiet: what it saw lies before the cut,
// and is there from then on for ever.
func windows(ops []positioned) [][]positioned {
	called := make([]int64, len(ops)+1) // first call of ops[i:]
	called[len(ops)] = math.MaxInt64
	for i := len(ops) - 1; i >= 0; i-- {
		called[i] = min(called[i+1], ops[i].op.Call)
	}
	var out [][]positioned
	for len(ops) > 0 {
		n := windowEnd(ops, called)
		out = append(out, ops[:n])
		ops, called = ops[n:], called[n:]
	}
	return out
}

func windowEnd(ops []positioned, called []int64) int {
	clients := map[int]bool{}
	returned := int64(math.MinInt64)
	for i := range ops {
		op := &ops[i].op
		if op.ClientId < unknownClients {
			clients[op.ClientId] = true
		}
		if i >= windowOpsEnough && returned < called[i] ||
			i == windowOpsMax || i >= windowOpsLeast && len(clients) > windowClientsMax {
			return i
		}
		if op.Input.(*logOp).ordered() {
			returned = max(returned, op.Return)
		}
	}
	return len(ops)
}
