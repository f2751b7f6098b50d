package exchange

import (
	"sync/atomic"

	"github.com/weirmq/weir/broker/messaging/policy"
)

// alternate is the alternate exchange of one exchange. Its policies are matched only when a message needs it, because
// the tasks that clean up for all tenants look exchanges up too.
type alternate struct {
	exchange, declared string
	policies           *policy.Table
	byPolicy           atomic.Pointer[string]
}

// name returns a stored name, or "" if there is no alternate exchange.
func (a *alternate) name() string {
	if a.declared != "" {
		return a.declared
	}
	if a.byPolicy.Load() == nil {
		a.byPolicy.Store(new(a.policies.ForExchange(a.exchange).AlternateExchange()))
	}
	return *a.byPolicy.Load()
}
