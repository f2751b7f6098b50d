package node

import (
	"errors"
	"fmt"

	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
)

// ErrStoredUsers is returned by a node with Config.RefuseStoredUsers whose cluster has users.
var ErrStoredUsers = errors.New("node: no listener asks for a login, but the cluster has users")

// refuseStoredUsers keeps a broker that has lost its login settings from serving everyone what only its users could
// read. Call it with current metadata, and before the broker listens.
func refuseStoredUsers(n *Node) error {
	if !n.cfg.RefuseStoredUsers {
		return nil
	}
	var users int
	n.Metadata().Read(func(s *metadata.State) {
		users = len(s.Entities().Names(metadatapb.EntityKind_ENTITY_KIND_USER))
	})
	if users == 0 {
		return nil
	}
	return fmt.Errorf("%w (%d), so anyone could read and write its records. Set --sasl-mechanisms, or check the "+
		"configuration that should set it. To serve clients without a login, set --allow-anonymous=kafka",
		ErrStoredUsers, users)
}
