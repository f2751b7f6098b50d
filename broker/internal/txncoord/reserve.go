package txncoord

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/broker/internal/replica"
	"github.com/weirmq/weir/broker/internal/txncoord/txn"
)

// reservePart says that new ids may take 1/32 of the coordinators' memory from the reserve. That is a quarter of what
// is kept for existing state, whose transactions must go on.
const reservePart = 32

// admission is one InitProducerId request, which its client's allowance admits if there is no room for new ids.
type admission struct {
	c       *Coordinator
	sender  *replica.Sender
	allowed bool // the id is paid for; the request runs again when it has a producer id
}

func (a *admission) init(m *txn.Machine, r txn.Request, timeoutMs int32) (txn.Producer, error) {
	producer, err := m.Init(r, timeoutMs)
	if !errors.Is(err, txn.ErrFull) {
		return producer, err
	}
	reserve := &a.c.reserve
	if !a.allowed {
		a.allowed = reserve.Take(a.sender, int64(txn.IdleMemory(r.ID)), a.c.Groups.Memory().Limit()/reservePart)
	}
	if a.allowed {
		r.Reserved = true
		producer, err = m.Init(r, timeoutMs)
	}
	if errors.Is(err, txn.ErrFull) {
		reserve.NoteRefusal(func() string {
			return fmt.Sprintf("%v gets no room for new transactional ids such as %.64q; reuse them, raise --memory, "+
				"or lower --transactional-id-expiration", a.sender, r.ID)
		})
	}
	return producer, err
}

// Refusal says whose new transactional id the broker has refused lately. It is empty if there is none.
func (c *Coordinator) Refusal() string { return c.reserve.Refusal() }
