package kafka

// quotaAPIs is the part of apis that manages client quotas.
var quotaAPIs = []api{}
