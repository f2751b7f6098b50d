package localcluster

import (
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/weirmq/weir/internal/httpwire"
)

// Listeners are a broker's addresses for the protocols besides Kafka's. One is empty if its protocol is off.
type Listeners struct {
	SQS  string `json:"sqs,omitempty"`
	MNS  string `json:"mns,omitempty"`
	MQTT string `json:"mqtt,omitempty"`
	AMQP string `json:"amqp,omitempty"`

	RocketMQ string `json:"rocketmq,omitempty"`
	Remoting string `json:"remoting,omitempty"`

	AMQPManagement string `json:"amqpManagement,omitempty"` // RabbitMQ's management API
}

// Protocols returns the names of the protocols in Listeners.
func Protocols() []string {
	return []string{"SQS", "MNS", "MQTT", "AMQP", "RocketMQ", "Remoting", "AMQP-management"}
}

// ListenSetting returns the server setting that enables one of Protocols. In Spec.Set it is the address of the first
// broker; the others take the following ports, or any free ones if its port is 0. Fleet brokers listen only if there
// are no others. The address is then node 1's, and leads to each of them in turn.
func ListenSetting(protocol string) string { return strings.ToLower(protocol) + "-listen" }

// Addr returns the address for one of Protocols.
func (l Listeners) Addr(protocol string) string { return *l.field(protocol) }

func (l *Listeners) field(protocol string) *string {
	return map[string]*string{
		"SQS": &l.SQS, "MNS": &l.MNS, "MQTT": &l.MQTT, "AMQP": &l.AMQP, "RocketMQ": &l.RocketMQ, "Remoting": &l.Remoting,
		"AMQP-management": &l.AMQPManagement,
	}[protocol]
}

// planListeners gives each broker its Listeners. reserve returns the address that it has found free.
func (s *Spec) planListeners(nodes []*Node, reserve func(addr string) (string, error)) error {
	for _, protocol := range Protocols() {
		setting := ListenSetting(protocol)
		first, _, _ := strings.Cut(s.Set[setting], "?")
		if first == "" {
			continue
		}
		name, portText, _ := net.SplitHostPort(first)
		port, err := strconv.Atoi(portText)
		if err != nil {
			return fmt.Errorf("%s %q: expected the host:port of the first broker", setting, first)
		}
		if s.Brokers == 0 && !httpwire.NamesLoopback(first) { // the brokers behind it would think that they are private
			return fmt.Errorf("%s %q: the load balancer of a fleet listens only on loopback; use 127.0.0.1, or add a "+
				"fixed broker with --brokers", setting, first)
		}
		for _, n := range nodes {
			if balances := s.Brokers == 0 && n.ID == 1; !n.Broker && !balances {
				continue
			}
			want := net.JoinHostPort(name, strconv.Itoa(port))
			if *n.field(protocol), err = reserve(want); err != nil {
				return fmt.Errorf("%s is needed for node %d: %w; choose another %s", want, n.ID, err, setting)
			}
			if port != 0 {
				port++
			}
		}
	}
	return nil
}

// setListeners replaces the first broker's addresses in a node's settings with its own, and keeps their options.
// front has the load balancers of a fleet.
func (n *Node) setListeners(set map[string]string, front *Node) {
	for _, protocol := range Protocols() {
		setting, addr := ListenSetting(protocol), n.Addr(protocol)
		_, options, _ := strings.Cut(set[setting], "?")
		if protocol == "Remoting" && n.instance != "" && !strings.Contains("&"+options, "&advertise=") {
			options = strings.TrimPrefix(options+"&advertise="+front.Remoting, "&") // routes must outlast a fleet broker
		}
		switch {
		case addr == "" || !n.Broker:
			delete(set, setting)
		case options != "":
			set[setting] = addr + "?" + options
		default:
			set[setting] = addr
		}
		if strings.HasPrefix(set[setting], "[") { // YAML would take an IPv6 address, or the wildcard, for a list
			set[setting] = strconv.Quote(set[setting])
		}
	}
}

// balanced returns the protocols whose address at n is a load balancer for the fleet.
func (n *Node) balanced() (protocols []string) {
	for _, protocol := range Protocols() {
		if !n.Broker && n.Addr(protocol) != "" {
			protocols = append(protocols, protocol)
		}
	}
	return protocols
}

// fleetListeners chooses a fleet broker's addresses behind the load balancers of a node.
func fleetListeners(front *Node, held *reservations) (l Listeners, err error) {
	for _, protocol := range front.balanced() {
		if *l.field(protocol), err = held.take(loopback + ":0"); err != nil {
			return Listeners{}, err
		}
	}
	return l, nil
}

// balance opens the load balancers of a node.
func (c *Cluster) balance(n *Node) error {
	for _, protocol := range n.balanced() {
		var turn atomic.Uint64
		next := func(closed <-chan struct{}) string {
			ready := c.fleet.awaitReady(closed)
			if len(ready) == 0 {
				return ""
			}
			return ready[turn.Add(1)%uint64(len(ready))].node.Addr(protocol)
		}
		if err := c.Net.listen(n.Addr(protocol), next, fixedLink(Link{Clients, "fleet"})); err != nil {
			return err
		}
	}
	return nil
}
