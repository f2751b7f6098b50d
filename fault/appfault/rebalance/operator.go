package rebalance

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/fault/appfault"
	"github.com/weirmq/weir/internal/harness/kafkawire"
)

const (
	// requestTimeout gives up on a broker that another fault has silenced.
	requestTimeout = 2 * time.Second
	// visitorID is the client id of every request, and so begins the member id of a visitor.
	visitorID = "another-instance"
	// leaveEpoch ends a membership of the consumer protocol.
	leaveEpoch = -1
)

// Operator reaches a cluster through connections that set off no faults.
type Operator struct {
	Brokers []string
	Dial    func(ctx context.Context, addr string) (net.Conn, error)
}

// Strike carries out a fault of the kind Rebalance or Expiry, and returns when that is over. It calls report as the
// fault happens. It does not if the member has left, or if other faults keep its coordinator away.
func (o Operator) Strike(ctx context.Context, f appfault.Fault, m appfault.Member, report func(text string)) {
	c, err := o.findCoordinator(ctx, m.Group)
	if err != nil {
		return
	}
	defer c.close()
	if f.Kind == appfault.Rebalance {
		v := &visitor{operator: o, coordinator: c, group: m.Group, stay: f.Lasts, onJoin: func() {
			report(fmt.Sprintf("another member joins the group %q, and stays for %v after the rebalance", m.Group, f.Lasts))
		}}
		if err := v.visit(ctx, m); !errors.Is(err, errUnknownAssignor) {
			return
		}
	}
	if c.remove(m) == nil {
		report(fmt.Sprintf("the group %q drops its member %q, as if that member's session had expired", m.Group, m.ID))
	}
}

// connection leads to one broker.
type connection struct {
	conn   net.Conn
	client kafkawire.Client
	close  func()
}

// connect returns a connection that also closes when ctx ends.
func (o Operator) connect(ctx context.Context, addr string) (*connection, error) {
	dialing, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	conn, err := o.Dial(dialing, addr)
	if err != nil {
		return nil, err
	}
	hangUp := func() { _ = conn.Close() } // no response is awaited any more
	stop := context.AfterFunc(ctx, hangUp)
	return &connection{conn: conn, client: kafkawire.Client{ID: visitorID}, close: func() {
		if stop() {
			hangUp()
		}
	}}, nil
}

func (c *connection) call(request kmsg.Request, response kmsg.Response, timeout time.Duration) error {
	if err := c.conn.SetDeadline(time.Now().Add(timeout)); err != nil {
		return err
	}
	return c.client.Call(c.conn, request, response)
}

func (o Operator) findCoordinator(ctx context.Context, group string) (c *connection, err error) {
	for _, broker := range o.Brokers {
		var addr string
		addr, err = o.askForCoordinator(ctx, broker, group)
		if err == nil {
			return o.connect(ctx, addr)
		}
	}
	return nil, fmt.Errorf("no broker names the coordinator: %w", err)
}

func (o Operator) askForCoordinator(ctx context.Context, broker, group string) (addr string, _ error) {
	c, err := o.connect(ctx, broker)
	if err != nil {
		return "", err
	}
	defer c.close()
	var found kmsg.FindCoordinatorResponse
	if err := c.call(&kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: group}, &found, requestTimeout); err != nil {
		return "", err
	}
	return net.JoinHostPort(found.Host, strconv.Itoa(int(found.Port))), kerr.ErrorForCode(found.ErrorCode)
}

// remove leaves the group in the name of a member. The coordinator then answers that member as after an expiry.
func (c *connection) remove(m appfault.Member) error {
	if m.HasConsumerProtocol {
		request := newConsumerHeartbeat(m)
		request.MemberEpoch = leaveEpoch
		return c.sendConsumerHeartbeat(request)
	}
	var left kmsg.LeaveGroupResponse
	err := c.call(&kmsg.LeaveGroupRequest{Version: 2, Group: m.Group, MemberID: m.ID}, &left, requestTimeout)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(left.ErrorCode)
}

func newConsumerHeartbeat(m appfault.Member) *kmsg.ConsumerGroupHeartbeatRequest {
	request := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	request.Version = 1
	request.Group = m.Group
	request.MemberID = m.ID
	return request
}

func (c *connection) sendConsumerHeartbeat(request *kmsg.ConsumerGroupHeartbeatRequest) error {
	var response kmsg.ConsumerGroupHeartbeatResponse
	if err := c.call(request, &response, requestTimeout); err != nil {
		return err
	}
	return kerr.ErrorForCode(response.ErrorCode)
}
