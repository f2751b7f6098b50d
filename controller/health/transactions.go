package health

import "fmt"

// StuckTransactions is the cause of transactions that cannot end. They block their producers and read_committed
// consumers.
const StuckTransactions Cause = "stuck_transactions"

func stuckMessage(f Facts) string {
	return fmt.Sprintf("%d transaction(s) cannot end: %s; they end once the partitions are online, see weir recover",
		f.StuckTransactions, f.StuckExample)
}
