package server

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker"
)

// clientProtocol is a protocol besides Kafka's. It is served only if its flag is given.
type clientProtocol struct {
	name      string // used in messages and in its flag, and as the name of its first listener
	title     string // in the help, if that needs more than the name
	listeners func(*broker.Listeners) *[]broker.Listener
	// clearPasswords means that a login sends the password itself, so that only TLS protects it.
	clearPasswords bool
	// accessKeys means that a login is a signature, which needs --access-key-file.
	accessKeys bool
	// alpn is what TLS must negotiate, if anything.
	alpn []string
}

var clientProtocols = []clientProtocol{
	{name: "SQS", accessKeys: true, listeners: func(l *broker.Listeners) *[]broker.Listener { return &l.SQS }},
	{name: "MNS", accessKeys: true, listeners: func(l *broker.Listeners) *[]broker.Listener { return &l.MNS }},
	{
		name: "RocketMQ", accessKeys: true, clearPasswords: true, alpn: []string{"h2"}, // its signatures can be replayed
		listeners: func(l *broker.Listeners) *[]broker.Listener { return &l.RocketMQ },
	},
	{
		name: "Remoting", title: "RocketMQ remoting", accessKeys: true, clearPasswords: true, // as for RocketMQ
		listeners: func(l *broker.Listeners) *[]broker.Listener { return &l.Remoting },
	},
	{name: "AMQP", clearPasswords: true, listeners: func(l *broker.Listeners) *[]broker.Listener { return &l.AMQP }},
	{
		name: "AMQP-management", clearPasswords: true,
		listeners: func(l *broker.Listeners) *[]broker.Listener { return &l.AMQPManagement },
	},
	{name: "MQTT", clearPasswords: true, listeners: func(l *broker.Listeners) *[]broker.Listener { return &l.MQTT }},
}

func (p *clientProtocol) flag() string { return strings.ToLower(p.name) + "-listen" }

func (p *clientProtocol) usage() string {
	return fmt.Sprintf("serve %s clients on host:port, with the TLS of --listen and a login if any Kafka listener "+
		"requires SASL; takes the options of --listener after a ?; repeatable", cmp.Or(p.title, p.name))
}

// parse parses text, the value number index (from 0) of the protocol's listen flag. kafka has the Kafka listeners,
// whose security settings the new listener inherits.
func (p *clientProtocol) parse(text string, index int, kafka []listenerSpec) (listenerSpec, error) {
	address, options, _ := strings.Cut(strings.TrimSpace(text), "?")
	if _, _, err := net.SplitHostPort(address); err != nil || strings.Contains(address, "/") {
		return listenerSpec{}, fmt.Errorf("--%s %q: expected host:port, such as 127.0.0.1:9000", p.flag(), address)
	}
	// The defaults come from --listen. If that has no SASL but another Kafka listener does, --listen is usually meant for
	// a private network. The new listener then requires SASL too, so that it does not open the cluster to everyone, unless
	// it inherits required client certificates.
	defaults := kafka[0]
	if i := slices.IndexFunc(kafka, func(s listenerSpec) bool { return s.usesSASL() }); i > 0 {
		defaults.mechanisms = kafka[i].mechanisms
		if defaults.clientAuth != clientAuthRequired || strings.Contains("&"+options, "&client-auth=") {
			defaults.protocol = "SASL_" + defaults.protocol
		}
	}
	if !strings.Contains("&"+options, "&protocol=") {
		options += "&protocol=" + defaults.protocol
	}
	name := p.name
	if index > 0 {
		name = fmt.Sprintf("%s-%d", p.name, index+1)
	}
	spec, err := parseListener(name+"://"+address+"?"+options, defaults)
	if err != nil {
		return spec, fmt.Errorf("--%s %q: %w", p.flag(), address, err)
	}
	spec.serves = p
	spec.port = strings.ToLower(name)
	return spec, nil
}

// printProtocolListeners prints the bound addresses that the ready line lacks. b is nil on a dedicated controller.
func printProtocolListeners(b *broker.Broker) {
	if b == nil {
		return
	}
	for _, e := range b.Endpoints() {
		if slices.ContainsFunc(clientProtocols, func(p clientProtocol) bool { return p.name == e.Protocol }) {
			fmt.Printf("weir listening: %s %s\n", strings.ToLower(e.Protocol), e.Addr)
		}
	}
}
