package kafka

import "github.com/weirmq/weir/broker/internal/session"

// Listeners configures how clients connect and authenticate.
type Listeners struct{}

// client is who is at the other end of a connection.
type client struct{}

// principal returns the authenticated principal of the request's connection, such as "User:alice".
func (*call) principal() string { return "User:ANONYMOUS" }

// brokersFor returns the live brokers, with their addresses on the listener that c arrived on.
func (s *Server) brokersFor(*call) []session.Endpoint { return s.Member.Brokers() }

// fencedBrokersFor is brokersFor for the fenced brokers.
func (s *Server) fencedBrokersFor(*call) []session.Endpoint { return s.Member.FencedBrokers() }

// advertisedListeners returns the value of Kafka's advertised.listeners for this broker.
func (s *Server) advertisedListeners() string { return "PLAINTEXT://" + s.Member.Advertised() }
