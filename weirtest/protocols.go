package weirtest

import (
	"fmt"
	"slices"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/internal/grpcwire/h2grpc"
	"github.com/weirmq/weir/internal/httpwire/nethttp"
)

// Protocol is a client protocol besides Kafka's, which is always served.
type Protocol string

// The protocols of [WithProtocols].
const (
	SQS  Protocol = "SQS"
	MNS  Protocol = "MNS"
	MQTT Protocol = "MQTT"
	AMQP Protocol = "AMQP" // version 0-9-1

	RocketMQ Protocol = "RocketMQ" // its gRPC protocol
	Remoting Protocol = "Remoting" // RocketMQ's remoting protocol
)

// WithProtocols makes every broker serve more protocols, without TLS or authentication. See [Cluster.ProtocolAddrs].
func WithProtocols(protocols ...Protocol) Option {
	return func(o *options) { o.protocols = append(o.protocols, protocols...) }
}

// ProtocolAddrs returns the addresses of all brokers for a protocol of [WithProtocols] as host:port, in the order of
// their ids. They never change, and each serves every queue and topic. For SQS and MNS, put "http://" before one.
func (c *Cluster) ProtocolAddrs(p Protocol) []string {
	c.t.Helper()
	if !slices.Contains(c.protocols, p) {
		c.must("ProtocolAddrs", fmt.Errorf("%s is not served; pass WithProtocols to Start", p))
	}
	var addrs []string
	for _, s := range c.brokers {
		addrs = append(addrs, s.others[p].addr)
	}
	return addrs
}

// listenersOf returns where the listeners of a protocol are configured, or nil if it is unknown.
func listenersOf(l *broker.Listeners, p Protocol) *[]broker.Listener {
	return map[Protocol]*[]broker.Listener{
		SQS: &l.SQS, MNS: &l.MNS, MQTT: &l.MQTT, AMQP: &l.AMQP, RocketMQ: &l.RocketMQ, Remoting: &l.Remoting,
	}[p]
}

func checkProtocols(protocols []Protocol) error {
	for _, p := range protocols {
		if listenersOf(&broker.Listeners{}, p) == nil {
			return fmt.Errorf("unknown protocol %q; use weirtest.SQS, MNS, MQTT, AMQP, RocketMQ or Remoting", p)
		}
	}
	return nil
}

// reserveProtocolPorts gives a broker a port for each protocol of its cluster.
func (s *server) reserveProtocolPorts() error {
	s.others = map[Protocol]*port{}
	for _, p := range s.c.protocols {
		if s.id == controllerID || s.others[p] != nil {
			continue
		}
		reserved, err := reservePort()
		if err != nil {
			return err
		}
		s.others[p] = reserved
	}
	return nil
}

func (s *server) protocolListeners() (l broker.Listeners) {
	l.HTTP, l.GRPC = nethttp.Framing{}, h2grpc.Transport{}
	for p, reserved := range s.others {
		*listenersOf(&l, p) = []broker.Listener{{Listen: reserved.addr}}
	}
	return l
}
