package kafka

// saslAPIs is the part of apis that authenticates clients and manages their credentials.
var saslAPIs = []api{}
