package kafka

// Telemetry configures request tracing.
type Telemetry struct{}

type (
	quotas    struct{}
	connMeter struct{}
)

// callMeter is what is measured of one request.
type callMeter struct {
	fetch *fetchCall // set once a Fetch reads
}

func (*quotas) init(*Server) {}

// admit runs in the reader task, between decoding a request and beginning it.
func (*connMeter) admit(*conn, *call) error { return nil }
