package health

import "fmt"

// WALBudgetHoldsClients is the cause of clients that could send more if the object WAL's request budget were higher.
const WALBudgetHoldsClients Cause = "wal_budget_holds_clients"

// BudgetFacts is what a broker knows of the request budget of its object WAL.
type BudgetFacts struct {
	PutsPerSecond float64
	HeldBack      int // connections whose clients wait for acknowledgements, which wait for the budget
}

func (f BudgetFacts) problems() []Problem {
	if f.HeldBack == 0 {
		return nil
	}
	message := fmt.Sprintf("the WAL's budget of %g PUTs a second holds back %d client connection(s); "+
		"weir connection list --held-back shows what to change in them, and the price of "+
		"weir config alter --config weir.wal.budget=%g", f.PutsPerSecond, f.HeldBack, 2*f.PutsPerSecond)
	return []Problem{{Cause: WALBudgetHoldsClients, Message: message}}
}
