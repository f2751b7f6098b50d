package resident

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// transactor sends each message in a transaction of its own, as a record and as the metadata of a group's offset.
type transactor struct {
	kafkaProducer
	coordinator, group *route
}

func produceInTransactions(c *client) error {
	t := transactor{
		kafkaProducer{leader: leaderOf(c), transactionalID: &c.Name},
		coordinatorOf(c, transactionCoordinator), coordinatorOf(c, groupCoordinator),
	}
	if err := t.leader.reach(); err != nil { // it creates the topic
		return err
	}
	if err := t.initID(t.coordinator); err != nil {
		return err
	}
	return c.produce(func(body string) error {
		for _, step := range []func(string) error{t.addPartition, t.send, t.addOffsets, t.commitOffset, t.commit} {
			if err := step(body); err != nil {
				return err
			}
		}
		return nil
	})
}

func (t *transactor) addPartition(string) error {
	_, err := ask(t.coordinator, &kmsg.AddPartitionsToTxnRequest{
		Version: 2, TransactionalID: t.leader.Name, ProducerID: t.next.ProducerID, ProducerEpoch: t.next.ProducerEpoch,
		Topics: []kmsg.AddPartitionsToTxnRequestTopic{{Topic: t.leader.Name, Partitions: []int32{0}}},
	}, func(r *kmsg.AddPartitionsToTxnResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return err
}

func (t *transactor) addOffsets(string) error {
	_, err := ask(t.coordinator, &kmsg.AddOffsetsToTxnRequest{
		Version: 2, TransactionalID: t.leader.Name, ProducerID: t.next.ProducerID, ProducerEpoch: t.next.ProducerEpoch,
		Group: t.leader.Name,
	}, func(r *kmsg.AddOffsetsToTxnResponse) int16 { return r.ErrorCode })
	return err
}

func (t *transactor) commitOffset(body string) error {
	offset := kmsg.TxnOffsetCommitRequestTopicPartition{LeaderEpoch: -1, Metadata: &body}
	_, err := ask(t.group, &kmsg.TxnOffsetCommitRequest{
		Version: 2, TransactionalID: t.leader.Name, ProducerID: t.next.ProducerID, ProducerEpoch: t.next.ProducerEpoch,
		Group: t.leader.Name, Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: t.leader.Name, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{offset},
		}},
	}, func(r *kmsg.TxnOffsetCommitResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode })
	return err
}

func (t *transactor) commit(string) error {
	_, err := ask(t.coordinator, &kmsg.EndTxnRequest{
		Version: 2, TransactionalID: t.leader.Name, ProducerID: t.next.ProducerID, ProducerEpoch: t.next.ProducerEpoch,
		Commit: true,
	}, func(r *kmsg.EndTxnResponse) int16 { return r.ErrorCode })
	return err
}

// consumeTransactions is done with a record once the group's stable offset is that of the same transaction.
func consumeTransactions(c *client) error {
	group := coordinatorOf(c, groupCoordinator)
	return fetchAnd(c, func(body string) error {
		committed, err := fetchOffset(group)
		if err == nil && committed != body {
			return fmt.Errorf("the record %q is committed, but the offset is that of %q", body, committed)
		}
		return err
	})
}
