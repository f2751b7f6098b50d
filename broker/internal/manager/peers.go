package manager

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/internal/callsite"
	"github.com/weirmq/weir/internal/fanout"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/rpc"
)

const (
	methodPart = rpc.BulkMethod | 120 // a partRequest; a manage.Response

	partTimeout = 3 * time.Second
	partsAtOnce = 16
)

// partRequest asks a broker for its part. It trusts Client, as it trusts everything on the cluster port.
type partRequest struct {
	Client  access.Identity `json:"client"`
	Request json.RawMessage `json:"request"`
}

func (m *Manager) servePart(sc *host.Scope, _ *rpc.Peer, body []byte) ([]byte, error) {
	var part partRequest
	if err := json.Unmarshal(body, &part); err != nil {
		return nil, err
	}
	r, err := manage.DecodeRequest(part.Request)
	if err != nil {
		return outcome(err), nil
	}
	if !m.deps.Gateway.AwaitAccepting(sc) {
		return outcome(manage.Errorf(manage.Unavailable, "broker %d is starting or stopping", m.deps.Member.NodeID)), nil
	}
	switch c := (&call{r, m, m.deps.Gateway.Access.Client(part.Client)}); c.Op {
	case manage.ListConnections:
		return respond(c.localConnections(), nil), nil
	case manage.Disconnect:
		return outcome(c.disconnectLocal()), nil
	case manage.ListSessions, manage.DeleteSession:
		return respond(c.localSessions(), nil), nil
	case manage.ListGroups:
		return respond(c.localGroups(), nil), nil
	case manage.DescribeGroup:
		return respond(c.localGroup(sc)), nil
	case manage.DescribeUsage:
		return respond(c.localUsage(sc)), nil
	default:
		return nil, fmt.Errorf("unknown operation %.40q", c.Op)
	}
}

// ask returns one broker's part.
func ask[T any](sc *host.Scope, c *call, broker int32) (none T, _ error) {
	request, _ := json.Marshal(partRequest{c.client.Identity, c.Encode()}) // it has only strings and valid JSON
	body, err := c.m.deps.Member.Call(sc, callsite.ManageGather, c.m.h.Now().Add(partTimeout), broker, c.m.parts, request)
	if err != nil { // it names addresses that the user need not know
		return none, manage.Errorf(manage.Unavailable, "broker %d did not respond", broker)
	}
	return manage.DecodeResponse[T](body)
}

// gather hands merge the part of each live broker, one at a time, and returns a warning for each that is missing.
func gather[T any](sc *host.Scope, c *call, merge func(T)) (warnings []string) {
	var mu host.Mutex
	mu.Init(c.m.h)
	brokers := c.m.deps.Member.Brokers()
	err := fanout.Each(sc, c.m.h, len(brokers), partsAtOnce, func(sc *host.Scope, i int) error {
		part, err := ask[T](sc, c, brokers[i].ID)
		mu.Lock()
		defer mu.Unlock()
		if err != nil {
			warnings = append(warnings, err.Error())
		} else {
			merge(part)
		}
		return nil
	})
	if err != nil {
		warnings = append(warnings, "some brokers were not asked in time")
	}
	return warnings
}
