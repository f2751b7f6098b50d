package kafka

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/internal/sasl"
	"github.com/weirmq/weir/broker/internal/session"
	"github.com/weirmq/weir/host"
)

// Listeners configures how clients connect and authenticate. The zero value is one plaintext listener.
type Listeners struct {
	// Name and Security belong to the first listener, whose addresses are in the broker's Config.
	Name     string
	Security Security
	More     []Listener
	SASL     sasl.Config
}

// Listener is an address for Kafka clients.
type Listener struct {
	// Name identifies the listener across brokers: its clients are sent to the listeners of the same name. The default
	// is the name of the security protocol.
	Name          string
	Listen        string
	AdvertiseHost string // "" = the host that it is bound to
	AdvertisePort int32  // 0 = the port that it is bound to
	Security      Security
}

// Security is how a listener encrypts and authenticates.
type Security struct {
	TLS        host.Network     // listens with TLS; nil for plaintext
	Mechanisms []sasl.Mechanism // clients must authenticate with one of them; empty for no SASL
}

// Protocol returns Kafka's name for the security protocol.
func (s Security) Protocol() string {
	protocol := "PLAINTEXT"
	if s.TLS != nil {
		protocol = "SSL"
	}
	if len(s.Mechanisms) > 0 {
		return "SASL_" + protocol
	}
	return protocol
}

// listener is a bound Listener.
type listener struct {
	Listener
	socket host.Listener
}

// listenerSet is a server's listeners. The first is Config.Listen.
type listenerSet []listener

// bind binds every listener or none, and tells the member what to advertise.
func (set *listenerSet) bind(s *Server) (err error) {
	defer func() {
		if err != nil {
			set.close()
		}
	}()
	cfg := s.cfg.Listeners
	first := Listener{Name: cfg.Name, Listen: s.cfg.Listen, Security: cfg.Security}
	var bound []session.Listener
	flag := "--listen"
	for _, l := range append([]Listener{first}, cfg.More...) {
		l.Name = cmp.Or(l.Name, l.Security.Protocol())
		if slices.ContainsFunc(bound, func(other session.Listener) bool { return other.Name == l.Name }) {
			return fmt.Errorf("two listeners are named %s; rename one (--listener)", l.Name)
		}
		if slices.Contains(l.Security.Mechanisms, sasl.OAuthBearer) && cfg.SASL.Tokens == nil {
			return fmt.Errorf("listener %s offers OAUTHBEARER without a token verifier (--sasl-oauth-jwks)", l.Name)
		}
		network := l.Security.TLS
		if network == nil {
			network = s.h.Network()
		}
		socket, err := network.Listen(l.Listen)
		if err != nil {
			return fmt.Errorf("listen for Kafka clients on %s: %w; is another server running? (%s)", l.Listen, err, flag)
		}
		*set = append(*set, listener{l, socket})
		bound = append(bound, session.Listener{
			Name: l.Name, Bound: socket.Addr(), AdvertiseHost: l.AdvertiseHost, AdvertisePort: l.AdvertisePort,
		})
		flag = "--listener"
	}
	s.Member.SetListeners(bound[0].Name, bound[1:])
	return nil
}

func (set listenerSet) close() {
	for _, l := range set {
		_ = l.socket.Close()
	}
}

func (set listenerSet) useSASL() bool {
	return slices.ContainsFunc(set, func(l listener) bool { return len(l.Security.Mechanisms) > 0 })
}

// brokersFor returns the live brokers, with their addresses on the listener that c arrived on. It omits brokers that
// lack that listener.
func (s *Server) brokersFor(c *call) []session.Endpoint { return s.Member.BrokersOn(c.listenerName()) }

// fencedBrokersFor is brokersFor for the fenced brokers.
func (s *Server) fencedBrokersFor(c *call) []session.Endpoint {
	return s.Member.FencedBrokersOn(c.listenerName())
}

// advertisedListeners returns the value of Kafka's advertised.listeners for this broker.
func (s *Server) advertisedListeners() string {
	var list []string
	for _, e := range s.Member.Endpoints() {
		list = append(list, fmt.Sprintf("%s://%s:%d", e.Listener, e.Host, e.Port))
	}
	return strings.Join(list, ",")
}
