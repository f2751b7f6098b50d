package workload

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// createTxnTopics reports whether the transactional topics exist. Producers create them on the way.
func (a *actor) createTxnTopics(sc *host.Scope) bool {
	exists := func(name string, configs ...kmsg.CreateTopicsRequestTopicConfig) bool {
		code, err := a.create(sc, name, txnTopicPartitions, configs...)
		return err == nil && (code == 0 || code == codeTopicExists)
	}
	h := &a.c.history
	created := h.Transactions != nil || exists(PaymentsTopic) && exists(BalancesTopic,
		setting("cleanup.policy", "compact"), setting("min.cleanable.dirty.ratio", "0.01"), setting("segment.ms", "200"),
		setting("delete.retention.ms", "1000"))
	if created && h.Transactions == nil {
		h.Transactions = &check.TxnHistory{}
		for _, p := range txnPartitions {
			h.Transactions.Logs = append(h.Transactions.Logs, check.TxnLog{Partition: p, Compacted: p.Topic == BalancesTopic})
		}
	}
	return created
}

// prepareTransactions creates the topics and the coordinators' log before a core seed's first storm. Its producers
// would otherwise spend most of that storm on them.
func (c *Crowd) prepareTransactions() error {
	return c.w.Do(c.w.Machine(adminMachine), func(h host.Host, sc *host.Scope) error {
		a := c.newActor(h, progressID)
		defer a.wire.drop()
		t := newTransactor(a, &Client{ID: progressID, TxnTimeout: time.Second})
		t.retries = retriesMax
		if a.createTxnTopics(sc) {
			t.initSession(sc, &t.current) // if it fails, the producers try again
		}
		return nil
	})
}

// commitTransactions requires that every transactional id can commit on every partition.
func (c *Crowd) commitTransactions() error {
	hangs := func(l check.TxnLog) bool { return l.LastStable < l.HighWatermark }
	if h := c.history.Transactions; h != nil && slices.ContainsFunc(h.Logs, hangs) {
		return nil // a new producer could end the hanging transaction before the checker sees it
	}
	op := Op{Ending: EndCommit, Retries: retriesMax}
	for p := range txnPartitions {
		op.Batches = append(op.Batches, Batch{Partition: int32(p), Records: []int{20}})
	}
	for _, client := range c.settings.Clients {
		transacts := client.Role == RoleTransactor || client.Role == RoleTransformer
		if !transacts {
			continue
		}
		client.TxnTimeout = patientTimeout.Sub(0)
		what := fmt.Sprint("commit a transaction of client ", client.ID)
		if err := c.eventually(what, func(a *actor, sc *host.Scope) error {
			if !a.createTxnTopics(sc) || !newTransactor(a, &client).transact(sc, &op) {
				return errors.New("not committed")
			}
			return nil
		}); err != nil {
			return err
		}
	}
	return nil
}

// readBackTransactions reads the transactional topics and offsets. It waits for open transactions to time out, and
// leaves one that does not to the checker.
func (c *Crowd) readBackTransactions() error {
	if c.history.Transactions == nil {
		return nil
	}
	if err := c.readTxnLogs(c.w.Now() + settleTime*3/4); err != nil {
		return err
	}
	for i := range c.settings.Clients {
		if client := &c.settings.Clients[i]; client.Role == RoleTransformer {
			input := inputOf(client)
			if err := c.eventually("read a stable offset of "+input.Group, func(a *actor, sc *host.Scope) error {
				if _, ok := a.fetchTxnOffset(sc, input, true, retriesMax); !ok {
					return errors.New("the offset is unstable or has no coordinator")
				}
				return nil
			}); err != nil {
				return err
			}
		}
	}
	return nil
}

// readTxnLogs reads each partition to its high watermark, or from hangsAt on to its last stable offset.
func (c *Crowd) readTxnLogs(hangsAt host.Time) error {
	for i, p := range txnPartitions {
		if err := c.eventually("read "+p.String()+" at read_committed", func(a *actor, sc *host.Scope) error {
			return a.readTxnLog(sc, &c.history.Transactions.Logs[i], hangsAt)
		}); err != nil {
			return err
		}
	}
	return nil
}

func (a *actor) readTxnLog(sc *host.Scope, log *check.TxnLog, hangsAt host.Time) error {
	a.wire.leaderRetries = 1
	for at := int64(0); ; {
		read, markers, ok := a.fetchCommittedRecords(sc, log.Partition, at, readBackBytes, requestTimeout/10)
		if !ok {
			return fmt.Errorf("the fetch at offset %d failed", at)
		}
		if at == 0 || read.From > at {
			log.Start, log.Records, log.Markers = read.From, nil, nil
		}
		log.Records, log.Markers = append(log.Records, read.Records...), append(log.Markers, markers...)
		log.LastStable, log.HighWatermark = read.LastStable, read.HighWatermark
		switch {
		case read.To >= read.HighWatermark, read.To >= read.LastStable && a.c.w.Now() > hangsAt:
			return nil
		case read.To == at && at < read.LastStable && a.c.w.Now() > hangsAt:
			return fmt.Errorf("the fetch at offset %d of %d returned nothing", at, read.LastStable)
		}
		at = read.To
	}
}

// The enrollments that transaction coordinators have served, and those of them that fell into a storm of faults.
const (
	WorkEnrollments       = "enrollments in transactions"
	WorkStormyEnrollments = "enrollments in transactions during storms"
)

func (c *Crowd) countEnrollment() {
	c.exercised.Add(WorkEnrollments, 1)
	if !c.isCalm() && c.healedAt == 0 {
		c.exercised.Add(WorkStormyEnrollments, 1)
	}
}
