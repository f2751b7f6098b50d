package txncoord

import (
	"errors"
	"time"

	"github.com/weirmq/weir/broker/internal/coordinator"
	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/host"
)

// holdMax is how long a request waits for the previous transaction to complete. Clients back off for 20 to 100 ms
// after txn.ErrConcurrent, which is far longer than markers usually take.
const holdMax = time.Second

// execute runs a request on the coordinator of id. It repeats the request after the previous transaction has completed,
// if that takes at most holdMax, or after it has fetched a producer id that the machine needs.
func (c *Coordinator) execute(
	sc *host.Scope, site callsite.Site, id string, producer txn.Producer, request func(*txn.Machine, txn.Request) error,
) error {
	if err := txn.CheckID(id); err != nil {
		return err
	}
	p, err := c.router.Route(id)
	if err != nil {
		return err
	}
	r := txn.Request{ID: id, Producer: producer, FreshID: -1}
	for holdUntil := c.h.Now().Add(holdMax); ; {
		completion, err := p.attempt(sc, site, id, func(m *txn.Machine) error {
			r.Now = c.now()
			return request(m, r)
		})
		switch {
		case completion != nil:
			held, cancel := sc.Child(holdUntil)
			waitErr := completion.Wait(held)
			cancel()
			switch {
			case errors.Is(waitErr, coordinator.ErrNotCoordinator):
				return waitErr
			case waitErr != nil:
				return txn.ErrConcurrent
			case err == nil:
				return nil
			}
		case errors.Is(err, txn.ErrNeedProducerID):
			if r.FreshID, err = c.producerIDs.Next(sc); err != nil {
				return coordinator.ErrLoading
			}
		default:
			return err
		}
	}
}

// InitProducer is txn.Machine.Init, but refuses a timeout above transaction.max.timeout.ms.
func (c *Coordinator) InitProducer(
	sc *host.Scope, sender *replica.Sender, id string, p txn.Producer, timeoutMs int32,
) (txn.Producer, error) {
	if !c.allowsTimeout(sc, timeoutMs) {
		return txn.NoProducer, txn.ErrTimeoutRange
	}
	a := admission{c: c, sender: sender}
	return c.grant(sc, callsite.TxnInit, id, p, func(m *txn.Machine, r txn.Request) (txn.Producer, error) {
		return a.init(m, r, timeoutMs)
	})
}

// allowsTimeout reports whether a transaction timeout is within the cluster's limit. It refreshes metadata before it
// refuses, because a refusal is fatal to a producer and another broker may just have raised the limit.
func (c *Coordinator) allowsTimeout(sc *host.Scope, timeoutMs int32) bool {
	allowed := func() bool { return int(timeoutMs) <= c.Topics.Settings().Int(clustersettings.TransactionTimeout) }
	return allowed() || c.Topics.CatchUp(sc) == nil && allowed()
}

// End is txn.Machine.End. It returns once the decision is durable, before the markers are.
func (c *Coordinator) End(sc *host.Scope, id string, p txn.Producer, commit, bump bool) (txn.Producer, error) {
	return c.grant(sc, callsite.TxnEnd, id, p, func(m *txn.Machine, r txn.Request) (txn.Producer, error) {
		return m.End(r, commit, bump)
	})
}

// grant executes a request that returns a producer.
func (c *Coordinator) grant(
	sc *host.Scope, site callsite.Site, id string, p txn.Producer,
	request func(*txn.Machine, txn.Request) (txn.Producer, error),
) (next txn.Producer, err error) {
	err = c.execute(sc, site, id, p, func(m *txn.Machine, r txn.Request) (err error) {
		next, err = request(m, r)
		return err
	})
	if err != nil {
		return txn.NoProducer, err
	}
	return next, nil
}

// Enrollment adds partitions to a producer's transaction, or verifies that they are in it.
type Enrollment struct {
	ID         string
	Producer   txn.Producer
	Add        bool
	Partitions []txn.Partition
}

// EnrollLocal serves an enrollment as the id's coordinator. It returns the ordinal and one error for each partition.
func (c *Coordinator) EnrollLocal(sc *host.Scope, e Enrollment) (ordinal int64, errs []error) {
	ordinal, errs = c.enrollHere(sc, e)
	for i, err := range errs {
		if errors.Is(err, errReserved) {
			errs[i] = nil
		}
	}
	return ordinal, errs
}

// enrollHere is EnrollLocal with the outcome errReserved.
func (c *Coordinator) enrollHere(sc *host.Scope, e Enrollment) (ordinal int64, errs []error) {
	var outcomes []error
	var level metadata.Level
	c.Member.Meta.Read(func(s *metadata.State) { level = s.Level() })
	err := c.execute(sc, callsite.TxnEnroll, e.ID, e.Producer, func(m *txn.Machine, r txn.Request) (err error) {
		var enrolled []bool
		if e.Add {
			r.MayPipeline = level >= metadata.LevelPipelining
			ordinal, err = m.Add(r, e.Partitions)
		} else {
			ordinal, enrolled, err = m.Verify(r, e.Partitions)
		}
		if err != nil {
			return err
		}
		outcomes = make([]error, len(e.Partitions))
		for i, x := range e.Partitions {
			if !e.Add && !enrolled[i] {
				outcomes[i] = txn.ErrNotEnrolled
			} else if m.IsReserved(r.ID, x) {
				outcomes[i] = errReserved
			}
		}
		return nil
	})
	if err != nil {
		return e.fail(err)
	}
	return ordinal, outcomes
}

// Describe returns the durable state of a transactional id, or nil if it is unknown.
func (c *Coordinator) Describe(id string) (entry *txn.Entry, err error) {
	if err := txn.CheckID(id); err != nil {
		return nil, err
	}
	p, err := c.router.Route(id)
	if err != nil {
		return nil, err
	}
	//guard:refuse CanServeReads
	if !c.Storage.CanServeReads() {
		return nil, coordinator.ErrNotCoordinator
	}
	err = p.Do(func() {
		if e := p.durable.Get(id); e != nil {
			entry = p.machine.Describe(p.shown(e))
		}
	})
	return entry, err
}

// List returns the durable state, without partitions, of every id that this broker coordinates.
func (c *Coordinator) List() (list []txn.Entry, err error) {
	//guard:refuse CanServeReads
	if !c.Storage.CanServeReads() {
		return nil, coordinator.ErrNotAvailable
	}
	if c.router.Loading() {
		return nil, coordinator.ErrLoading
	}
	for _, p := range c.router.Open() {
		err := p.Do(func() {
			for _, e := range p.durable.Entries() {
				list = append(list, *p.shown(e))
				list[len(list)-1].Partitions = nil
			}
		})
		if err != nil { // it is moving, and no other broker lists it yet
			return nil, coordinator.ErrLoading
		}
	}
	return list, nil
}
