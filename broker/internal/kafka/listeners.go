package kafka

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/frontend"
	"github.com/weirmq/weir/broker/internal/session"
)

// connBytes is the memory of a connection between requests: mostly its reader's stack.
const connBytes = 8 << 10

// Listen implements frontend.Frontend. It also tells the member what to advertise.
func (s *Server) Listen() error {
	cfg := s.cfg.Listeners
	protocol := frontend.Protocol{
		Name: "Kafka", ConnBytes: connBytes, Serve: s.serve, FollowsMetadata: true, ReadsContinuously: true,
	}
	first := frontend.Listener{Name: cfg.Name, Listen: s.cfg.Listen, Security: cfg.Security}
	var bound []session.Listener
	flag := "--listen"
	for _, l := range append([]frontend.Listener{first}, cfg.More...) {
		l.Name = cmp.Or(l.Name, l.Security.Protocol())
		if slices.ContainsFunc(bound, func(other session.Listener) bool { return other.Name == l.Name }) {
			return fmt.Errorf("two listeners are named %s; rename one (--listener)", l.Name)
		}
		addr, err := s.gateway.Bind(protocol, l, flag)
		if err != nil {
			return err
		}
		bound = append(bound, session.Listener{
			Name: l.Name, Bound: addr, AdvertiseHost: l.AdvertiseHost, AdvertisePort: l.AdvertisePort,
		})
		flag = "--listener"
	}
	s.addr = bound[0].Bound
	s.Member.SetListeners(bound[0].Name, bound[1:])
	return nil
}

// Addr is the address of the first listener.
func (s *Server) Addr() string { return s.addr }

// brokersFor returns the live brokers, with their addresses on the listener that c arrived on. It omits brokers that
// lack that listener.
func (s *Server) brokersFor(c *call) []session.Endpoint {
	brokers := s.Member.BrokersOn(c.identity.Listener)
	if clientZone := routedZone(s, c); clientZone != "" && !c.conn.bypassesEntry(clientZone) {
		s.Router.Rewrite(brokers, clientZone)
	}
	return brokers
}

// fencedBrokersFor is brokersFor for the fenced brokers.
func (s *Server) fencedBrokersFor(c *call) []session.Endpoint {
	return s.Member.FencedBrokersOn(c.identity.Listener)
}

// advertisedListeners returns the value of Kafka's advertised.listeners for this broker.
func (s *Server) advertisedListeners() string {
	var list []string
	for _, e := range s.Member.Endpoints() {
		list = append(list, e.Listener+"://"+e.Address())
	}
	return strings.Join(list, ",")
}
