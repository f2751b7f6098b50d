package smallworld

import "time"

// The bounds of "Service" in docs/guarantees.md. None is computed from a timer of weir: a change of one of those must
// show here as a failure.
const (
	// A round trip without an event may take hopsTake, and the time of its WAL writes.
	hopsTake        = 15 * time.Millisecond
	volumeWriteTake = 3 * time.Millisecond
	// objectWriteTake includes the wait for the request budget.
	objectWriteTake = 100*time.Millisecond + storeRequest

	// moveStall also applies to a termination notice, to the end of a short pause, and to a client that finds its
	// idle connection closed.
	moveStall = 150 * time.Millisecond
	// failoverStall is the default lease and one second.
	failoverStall = 4 * time.Second
	// soleEntryStall is Java's request timeout and its first timeout for a connection.
	soleEntryStall = 30*time.Second + 12*time.Second
	// isolationStall is how long a broker that is cut off from the cluster may keep its clients.
	isolationStall = 9 * time.Second
	// resumeStall follows the end of a long pause, for the clients that have stayed.
	resumeStall = time.Second
	// retryStall follows a failed store request, outageStall an outage, and callStall a failed internal call.
	retryStall  = 300 * time.Millisecond
	outageStall = 2 * time.Second
	callStall   = 3 * time.Second
	// relayStall is how long routed records wait for failing relay objects, on their way to the leader and back.
	relayStall = 5 * time.Second
	// routeReturn is how long after a broker has come back a route may move to it.
	routeReturn = 22 * time.Second
	// libraryBackoff is what Java and librdkafka may add to any of these: their longest backoff, and one fetch that
	// was waiting without the partition.
	libraryBackoff = 1500 * time.Millisecond
)

// routedReconnectsMax is how many messages of a routed client may meet a closed connection after an event is over. Its
// producer and its consumer each leave a direct connection, and then follow a route that has moved back.
const routedReconnectsMax = 4

// writeTake is the longest that one WAL write takes in the worlds of a setup.
func (s Setup) writeTake() time.Duration {
	if s.ObjectWAL {
		return objectWriteTake
	}
	return volumeWriteTake
}
