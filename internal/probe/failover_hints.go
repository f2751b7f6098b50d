package probe

// BrokerFailoverHint is hit for each hint that tells a Kafka client of a failover.
var BrokerFailoverHint = define("broker.a client was told of a failover")
