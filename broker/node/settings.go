package node

import (
	"encoding/json"
	"time"

	"github.com/weirmq/weir/controller"
	"github.com/weirmq/weir/controller/api"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

// settingsCall bounds a call that the settings agent makes to another node.
const settingsCall = 2 * time.Second

func (c *Config) settingsAgent(h host.Host) *clustersettings.Agent {
	own := c.broker()
	return clustersettings.NewAgent(h, clustersettings.Local{
		Broker: c.roles()&rpc.RoleBroker != 0, Controller: c.roles()&rpc.RoleController != 0,
		Fleet: c.Instance != "", Values: own.SharedSettings(), Given: c.GivenFlags,
	})
}

// settingsPeers implements clustersettings.Cluster.
type settingsPeers struct{ n *Node }

func (p settingsPeers) register() {
	p.n.server.Handle(rpc.Endpoint{
		Method: api.Flags, Name: "node.flags", Concurrency: 16,
		Handler: func(*host.Scope, *rpc.Peer, []byte) ([]byte, error) { return json.Marshal(p.n.settings.Flags()) },
	})
}

// Probe returns nil if the node at address responds.
func (p settingsPeers) Probe(sc *host.Scope, address string) error {
	_, err := p.n.pool.Call(sc, address, api.Flags, nil, settingsCall)
	return err
}

// Read reads the controller's own state if this node is the leader, because the leader's decisions must not rest on a
// replica that lags. Other nodes read their usual view of the metadata.
func (p settingsPeers) Read(fn func(*metadata.State)) {
	if p.leads() {
		p.n.controller.Read(fn)
	} else {
		p.n.Metadata().Read(fn)
	}
}

func (p settingsPeers) leads() (leads bool) {
	if p.n.controller != nil {
		leads, _ = p.n.controller.Leads()
	}
	return leads
}

func (p settingsPeers) Controllers() (addresses map[int32]string, leads bool) {
	if p.n.controller == nil {
		return nil, false
	}
	addresses = map[int32]string{}
	for _, m := range p.n.controller.Members() {
		addresses[m.Node] = m.Addr
	}
	return addresses, p.leads()
}

func (p settingsPeers) Propose(sc *host.Scope, cmd *metadatapb.Command) (*metadatapb.Result, error) {
	switch {
	case p.leads():
		return p.n.controller.Propose(sc, cmd)
	case p.n.has(rpc.RoleBroker):
		return p.n.Metadata().Propose(sc, cmd)
	}
	leader := p.n.controller.Status().Leader.Addr
	if leader == "" {
		return nil, controller.ErrNotLeader
	}
	request := api.ProposeRequest{Command: metadata.EncodeCommand(cmd)}
	response, err := p.n.pool.Call(sc, leader, api.Propose, request.Encode(), settingsCall)
	if err != nil {
		return nil, err
	}
	return api.DecodeResult(response)
}
