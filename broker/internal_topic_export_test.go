package broker

import (
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/internal/replica"
)

// Parts returns what a service inside the broker works with.
func (b *Broker) Parts() (*replica.Topics, *replica.Partitions, *admin.Admin) {
	return b.txns.Topics, b.partitions, b.txns.Admin
}
