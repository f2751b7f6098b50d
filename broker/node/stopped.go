package node

import (
	"time"

	"github.com/weirmq/weir/controller/bucket"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

const (
	// crashLeases is how many leases a node waits for a crashed broker to be fenced. That happens a lease after the
	// controllers have a leader; the rest allows for further elections.
	crashLeases = 4
	// returnLeases is how many leases a broker must stay away before it counts as stopped. A broker that runs can be
	// fenced after a short cut (rule 120), and then registers again.
	returnLeases = 2
)

// awaitStop watches another broker through runs, and reports whether it has stopped. A fence does not show that, so
// runs must be false for returnLeases in a row if the broker mayReturn. Time without a quorum does not count.
func (n *Node) awaitStop(
	sc *host.Scope, v bucket.View, mayReturn bool, runs func(*metadata.State) bool,
) (bool, error) {
	leases := n.leases()
	err := leases.Fill()
	if err != nil {
		return false, err
	}
	var away time.Duration
	for waited := time.Duration(0); ; waited += leases.Every {
		err := v.Sync(sc)
		if err != nil {
			return false, err
		}
		running := false
		v.Read(func(s *metadata.State) { running = runs(s) })
		switch {
		case running && waited >= crashLeases*leases.Length:
			return false, nil
		case running:
			away = 0
		case !mayReturn || away >= returnLeases*leases.Length:
			return true, nil
		default:
			away += leases.Every
		}
		err = n.h.Sleep(sc, leases.Every)
		if err != nil {
			return false, err
		}
	}
}
