package broker_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/weirmq/weir/broker/internal/txn"
)

func TestTheCoordinatorForgetsAnIdleTransactionalID(t *testing.T) {
	const transactionalIDNotFound = 105
	r, s := newWorld(t), newTxnSession("tx")
	r.do(func(c *wire) {
		c.topic(transactionLog, 1)
		s.start(c)
		r.m.SetWall(txn.IDExpiration - time.Hour)
		c.idle(2 * time.Minute)
		assert.Equal(t, "Empty", s.describe(c).State)
		r.m.SetWall(txn.IDExpiration)
		c.idle(2 * time.Minute)
		assert.EqualValues(t, transactionalIDNotFound, s.describe(c).ErrorCode)
	})
}
