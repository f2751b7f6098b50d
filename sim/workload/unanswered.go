package workload

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// unansweredRequests are those that timed out in a storm, and whose clients have left their connections open. A broker
// gives up the requests of a connection that ends, which would hide that it had forgotten to answer one.
type unansweredRequests []unansweredRequest

type unansweredRequest struct {
	conn host.Conn
	what string
}

// keptOpen is a connection that its client believes to close.
type keptOpen struct{ host.Conn }

func (keptOpen) Close() error { return nil }

// keepOpen takes over the connection of a request that has timed out, and returns what the client may close instead.
func (u *unansweredRequests) keepOpen(conn host.Conn, what string) host.Conn {
	u.dropAnswered()
	*u = append(*u, unansweredRequest{conn, what})
	return keptOpen{conn}
}

// dropAnswered ends the connections that no longer wait. An answer that nobody reads would hold a broker's memory.
func (u *unansweredRequests) dropAnswered() {
	*u = slices.DeleteFunc(*u, func(r unansweredRequest) bool {
		waits := sim.AwaitsAnswer(r.conn)
		if !waits {
			sim.Reset(r.conn)
		}
		return !waits
	})
}

// oldest names a request that still has no answer.
func (u *unansweredRequests) oldest() error {
	u.dropAnswered()
	if len(*u) == 0 {
		return nil
	}
	return fmt.Errorf("%s is still not answered", (*u)[0].what)
}
