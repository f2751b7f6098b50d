package kafka

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/internal/host"
)

// In a zone with one broker, every address that a routed client uses is on that machine. If it vanishes, Java's client
// keeps dialling those addresses, and tries no fallback while any dial is under way. But it keeps an open connection
// when the broker's address changes. So it gets the entries' addresses first, and the direct ones once it has had time
// to connect. Its records stay in the tunnels, and it dials past the entry when they fail.

const (
	// A client is given the entries for at least entriesMin, and then until the connection has carried records or
	// entriesMax has passed.
	entriesMin, entriesMax = time.Second, 10 * time.Second
	// A Metadata request after such a pause gets the entries again. A client that has dialled a direct address too soon
	// is disconnected after rerouteAfter, and must then find them.
	entriesAgainAfter = rerouteAfter - time.Second
)

// escape is when a connection's client learns the direct addresses of the brokers that it reaches through tunnels.
type escape struct {
	carriedAt atomic.Int64 // the host.Time of the latest request that carriesRecords; 0 before the first

	askedAt, entriesSince host.Time // responder only
}

// isDue is called for each Metadata request.
func (e *escape) isDue(now host.Time) bool {
	if e.askedAt == 0 || now.Sub(e.askedAt) > entriesAgainAfter {
		e.entriesSince = now
	}
	e.askedAt = now
	connected := host.Time(e.carriedAt.Load()) >= e.entriesSince
	age := now.Sub(e.entriesSince)
	due := age >= entriesMax || age >= entriesMin && connected
	if due { // however soon the client asks again, it may need the entries then
		e.askedAt = 0
	}
	return due
}

// needsEscape leaves out the calls of admin clients that look for leaders, which would wait until they were no longer
// told to ask again. Those never allow the creation of topics. A client that asks at a fallback needs the direct
// addresses too, or it would dial the lost entry again before it has new metadata.
func needsEscape(s *Server, c *call) bool {
	clientZone := routedZone(s, c)
	if clientZone == "" || !c.conn.hints.facts().KeepsConnections() {
		return false
	}
	movesRecords := c.conn.escape.carriedAt.Load() != 0 || c.req.(*kmsg.MetadataRequest).AllowAutoTopicCreation
	return movesRecords && s.Router.HasOneEntry(clientZone)
}

// withEscape gives a Metadata response the direct addresses, or makes its client ask again for them.
func withEscape(s *Server, c *call, resp *kmsg.MetadataResponse) *kmsg.MetadataResponse {
	if !needsEscape(s, c) {
		return resp
	}
	if !c.conn.escape.isDue(s.h.Now()) {
		askAgain(resp)
		return resp
	}
	direct := s.Member.BrokersOn(c.identity.Listener)
	for i := range resp.Brokers {
		b := &resp.Brokers[i]
		if endpoint, found := session.FindEndpoint(direct, b.NodeID); found {
			b.Host, b.Port = endpoint.Host, endpoint.Port
		}
	}
	return resp
}

// askAgain marks one partition as Kafka does when a follower is down. Java uses its leader, logs nothing, and repeats
// the request after its backoff.
func askAgain(resp *kmsg.MetadataResponse) {
	for _, t := range resp.Topics {
		if len(t.Partitions) > 0 && t.Partitions[0].ErrorCode == 0 {
			t.Partitions[0].ErrorCode = int16(codeReplicaNotAvailable)
			return
		}
	}
}
