package simnode

import (
	"time"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim"
)

// Program describes one process of a node. Only Config is required. All of it is called by the process's first task.
type Program struct {
	// Before runs first. An error ends the process without a node.
	Before func(host.Host, *host.Scope) error
	Config func(host.Host) node.Config
	// WrapHost returns the host that the node gets in place of the machine's.
	WrapHost func(host.Host) host.Host

	OnServing func(host.Host, *host.Scope, *node.Node)
	// OnEnd is called when the node has not started, has failed, was stopped or has died with its machine.
	OnEnd func(error)
	// OnFailure follows OnEnd in the first two cases, in which a server's process would exit with the error.
	OnFailure func(error)
}

// Launch boots a machine that is down with the program, and does not wait.
func (p Program) Launch(m *sim.Machine) {
	m.Boot(func(h host.Host, sc *host.Scope) {
		err := p.run(h, sc)
		if p.OnEnd != nil {
			p.OnEnd(err)
		}
		if p.OnFailure != nil && err != nil && sc.Err() == nil {
			p.OnFailure(err)
		}
	})
}

func (p Program) run(h host.Host, sc *host.Scope) error {
	if p.Before != nil {
		if err := p.Before(h, sc); err != nil {
			return err
		}
	}
	cfg := p.Config(h)
	if p.WrapHost != nil {
		h = p.WrapHost(h)
	}
	n, err := node.Start(sc, h, cfg)
	if err != nil {
		return err
	}
	if p.OnServing != nil {
		p.OnServing(h, sc, n)
	}
	return n.Failed(sc)
}

// Start launches the program, and runs the world until the node serves. The error is that of a start that has failed or
// was killed, or else the world's.
func (p Program) Start(w *sim.World, m *sim.Machine) (*node.Node, error) {
	var started *node.Node
	var ended error
	watched := p
	watched.OnServing = func(h host.Host, sc *host.Scope, n *node.Node) {
		started = n
		if p.OnServing != nil {
			p.OnServing(h, sc, n)
		}
	}
	watched.OnEnd = func(err error) {
		ended = err
		if p.OnEnd != nil {
			p.OnEnd(err)
		}
	}
	watched.Launch(m)
	if err := w.Run(func() bool { return started != nil || ended != nil || !m.Alive() }); err != nil {
		return nil, err
	}
	if started == nil && ended == nil {
		return nil, host.ErrKilled
	}
	return started, ended
}

// Small returns the configuration of a standalone node, without its store, that uploads and trims within seconds.
func Small(listen string) node.Config {
	return node.Config{
		NodeID: 1, Listen: listen, AutoCreate: true,
		Memory: 8 << 20, SlabBytes: 256 << 10, WALCapacity: 2 << 20, MetaBytes: 1 << 20,
		Collect: broker.Collect{
			Every: 700 * time.Millisecond, Grace: time.Second, Sweep: 6 * time.Second, First: 4 * time.Second,
		},
		UploadAge: 400 * time.Millisecond, UploadBytes: 128 << 10, ObjectBytes: 512 << 10,
	}
}
