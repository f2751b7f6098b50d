package localcluster

import (
	"fmt"
	"net"
	"strconv"
	"strings"
)

// Listeners are a broker's addresses for the protocols besides Kafka's. One is empty if its protocol is off.
type Listeners struct {
	SQS  string `json:"sqs,omitempty"`
	MNS  string `json:"mns,omitempty"`
	MQTT string `json:"mqtt,omitempty"`
	AMQP string `json:"amqp,omitempty"`

	RocketMQ string `json:"rocketmq,omitempty"`
}

// Protocols returns the names of the protocols in Listeners.
func Protocols() []string { return []string{"SQS", "MNS", "MQTT", "AMQP", "RocketMQ"} }

// ListenSetting returns the server setting that enables one of Protocols. In Spec.Set it is the address of the first
// broker; the others take the following ports, or any free ones if its port is 0. Fleet brokers do not listen.
func ListenSetting(protocol string) string { return strings.ToLower(protocol) + "-listen" }

// Addr returns the address for one of Protocols.
func (l Listeners) Addr(protocol string) string { return *l.field(protocol) }

func (l *Listeners) field(protocol string) *string {
	return map[string]*string{
		"SQS": &l.SQS, "MNS": &l.MNS, "MQTT": &l.MQTT, "AMQP": &l.AMQP, "RocketMQ": &l.RocketMQ,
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
		switch {
		case err != nil:
			return fmt.Errorf("%s %q: expected the host:port of the first broker", setting, first)
		case s.Brokers == 0:
			return fmt.Errorf("%s needs a broker with a fixed address; add --brokers 1", setting)
		}
		for _, n := range nodes {
			if !n.Broker {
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
func (n *Node) setListeners(set map[string]string) {
	for _, protocol := range Protocols() {
		setting, addr := ListenSetting(protocol), n.Addr(protocol)
		_, options, found := strings.Cut(set[setting], "?")
		switch {
		case addr == "":
			delete(set, setting)
		case found:
			set[setting] = addr + "?" + options
		default:
			set[setting] = addr
		}
	}
}
