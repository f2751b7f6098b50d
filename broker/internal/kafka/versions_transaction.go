package kafka

// transactionAPIs is the part of apis that the transaction coordinator serves.
var transactionAPIs = []api{
	{key: 22, min: 0, max: 5, advertise: 0, finish: handleInitProducerID},
	{key: 24, min: 0, max: 5, advertise: 0, finish: handleAddPartitionsToTxn},
	{key: 25, min: 0, max: 4, advertise: 0, finish: handleAddOffsetsToTxn},
	{key: 26, min: 0, max: 5, advertise: 0, finish: handleEndTxn},
	{key: 65, min: 0, max: 0, advertise: 0, finish: handleDescribeTransactions},
	{key: 66, min: 0, max: 2, advertise: 0, finish: handleListTransactions},
}
