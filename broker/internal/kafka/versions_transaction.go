package kafka

// transactionAPIs is the part of apis that the transaction coordinator serves.
var transactionAPIs = []api{
	{key: 22, min: 0, max: 5, advertise: 0, finish: handleInitProducerID},
}
