package node

import (
	"sync/atomic"

	"github.com/weirmq/weir/controller/elastic/scale"
	"github.com/weirmq/weir/internal/host"
)

// scalerState holds the autoscaler once it runs.
type scalerState struct{ atomic.Pointer[scale.Scaler] }

func (n *Node) runScaler(sc *host.Scope) error {
	if n.cfg.Scale.Provider == nil {
		return nil
	}
	s := scale.New(n.h, n.controller, n.monitor, n.cfg.Scale)
	n.scaler.Store(s)
	return s.Run(sc)
}

// ScaleStatus returns the state of this node's autoscaler.
func (n *Node) ScaleStatus() scale.Status {
	if s := n.scaler.Load(); s != nil {
		return s.Status()
	}
	return scale.Status{Events: []scale.Event{}}
}
