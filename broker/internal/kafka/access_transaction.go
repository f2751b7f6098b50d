package kafka

import (
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/access/acl"
)

var (
	addOffsetsAccess = needs(onTransactionalID, onGroup(acl.Read))
	markersAccess    = needs(unlessCluster(acl.Alter, onCluster(acl.ClusterAction)))
)

// onProducer is the rule of InitProducerId. An idempotent producer needs Write on any topic, or IdempotentWrite.
func onProducer(g *gate) {
	if g.req.(*kmsg.InitProducerIDRequest).TransactionalID != nil {
		onTransactionalID(g)
	} else if !g.MayOnAny(acl.Write, acl.Topic) && !g.mayOnCluster(acl.IdempotentWrite) {
		// The log names the right that the producer needs anyway, and the code is Kafka's.
		g.LogDenial(kmsg.InitProducerID.Name(), acl.Write, acl.Topic, "(any)")
		g.refusal = errorResponse(g.req, codeClusterAuthFailed)
	}
}

// onAddedPartitions is the rule of AddPartitionsToTxn, which adds all partitions or none. Version 4 is for brokers.
func onAddedPartitions(g *gate) {
	req := g.req.(*kmsg.AddPartitionsToTxnRequest)
	if req.Version >= 4 {
		g.require(acl.ClusterAction, acl.Cluster, acl.ClusterName)
		return
	}
	onTransactionalID(g)
	if g.refusal != nil {
		return
	}
	asked := len(req.Topics)
	onTopics(acl.Write)(g)
	if len(req.Topics) < asked {
		resp := req.ResponseKind()
		appendErrors(fieldOf(resp, "Topics"), fieldOf(req, "Topics"), codeOperationNotAttempted)
		g.refusal = g.applyAmendments(resp)
	}
}

// onTransactions is the rule of DescribeTransactions. It fails the transactional ids that the sender may not describe,
// and omits from the response the topics that the sender may not describe.
func onTransactions(g *gate) {
	g.withhold(fieldOf(g.req, "TransactionalIDs"), "TransactionStates", func(id reflect.Value) Code {
		return g.check(acl.Describe, acl.TransactionalID, id.String())
	})
	hidden := func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
		return !g.may(acl.Describe, acl.Topic, t.Topic)
	}
	amend(g, func(resp *kmsg.DescribeTransactionsResponse) {
		for i := range resp.TransactionStates {
			resp.TransactionStates[i].Topics = slices.DeleteFunc(resp.TransactionStates[i].Topics, hidden)
		}
	})
}

func filterTransactionList(g *gate) {
	hidden := func(t kmsg.ListTransactionsResponseTransactionState) bool {
		return !g.may(acl.Describe, acl.TransactionalID, t.TransactionalID)
	}
	amend(g, func(resp *kmsg.ListTransactionsResponse) {
		resp.TransactionStates = slices.DeleteFunc(resp.TransactionStates, hidden)
	})
}

// checkTransactionalProduce returns the code for all partitions if the sender may not write the request's transactional
// batches.
func checkTransactionalProduce(sender permissions, req *kmsg.ProduceRequest) Code {
	if req.TransactionID == nil || sender.may(acl.Write, acl.TransactionalID, *req.TransactionID) {
		return codeNone
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			if isTransactional(p.Records) {
				return sender.check(acl.Write, acl.TransactionalID, *req.TransactionID)
			}
		}
	}
	return codeNone
}
