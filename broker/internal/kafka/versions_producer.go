package kafka

// producerAPIs is the part of apis that inspects and resolves producer state on a partition leader.
var producerAPIs = []api{}
