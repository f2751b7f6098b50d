package kafka

// Authorization configures Kafka ACLs.
type Authorization struct{}

type authorizer struct{}

func (*authorizer) init(*Server) {}
