package node

import (
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/scale"
)

type scalerState struct{}

func (n *Node) runScaler(*host.Scope) error { return nil }

// ScaleStatus returns the state of this node's autoscaler.
func (n *Node) ScaleStatus() scale.Status { return scale.Status{} }
