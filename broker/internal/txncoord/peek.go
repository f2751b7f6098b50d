package txncoord

import "github.com/weirmq/weir/broker/internal/txncoord/txn"

// PeekProducer returns the producer that Describe would show, without the confirmation of ownership; see package peek.
// It is txn.NoProducer for an id that the coordinator does not know.
func (c *Coordinator) PeekProducer(id string) (txn.Producer, error) {
	producer := txn.NoProducer
	p, err := c.router.Route(id)
	if err != nil {
		return producer, err
	}
	err = p.Do(func() {
		if e := p.durable.Get(id); e != nil {
			producer = e.Producer
		}
	})
	return producer, err
}
