package kafka

// transactionAPIs is the part of apis that the transaction coordinator serves.
var transactionAPIs = []api{
	{key: 22, min: 0, max: 5, advertise: 0, finish: handleInitProducerID, access: needs(onProducer)},
	{key: 24, min: 0, max: 5, advertise: 0, finish: handleAddPartitionsToTxn, access: needs(onAddedPartitions)},
	{key: 25, min: 0, max: 4, advertise: 0, finish: handleAddOffsetsToTxn, access: addOffsetsAccess},
	{key: 26, min: 0, max: 5, advertise: 0, finish: handleEndTxn, access: needs(onTransactionalID)},
	{key: 65, min: 0, max: 0, advertise: 0, finish: handleDescribeTransactions, access: needs(onTransactions)},
	{key: 66, min: 0, max: 2, advertise: 0, finish: handleListTransactions, access: needs(filterTransactionList)},
}
