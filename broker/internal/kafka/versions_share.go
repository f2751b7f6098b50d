package kafka

// shareAPIs is the part of apis that delivers records to share groups and manages their offsets.
var shareAPIs = []api{}
