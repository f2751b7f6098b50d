package broker

import (
	"github.com/weirmq/weir/broker/internal/kafka"
	"github.com/weirmq/weir/broker/internal/sasl"
)

type (
	// Listeners configures how clients connect and authenticate. The zero value is one plaintext listener.
	Listeners = kafka.Listeners
	// Listener is a further address for Kafka clients.
	Listener = kafka.Listener
	// Security is how a listener encrypts and authenticates.
	Security = kafka.Security
	// SASL configures SASL for all listeners.
	SASL = sasl.Config
	// Mechanism is the name of a SASL mechanism.
	Mechanism = sasl.Mechanism
	// TokenVerifier verifies OAUTHBEARER tokens.
	TokenVerifier = sasl.TokenVerifier
)

// The supported SASL mechanisms.
const (
	Plain       = sasl.Plain
	ScramSHA256 = sasl.ScramSHA256
	ScramSHA512 = sasl.ScramSHA512
	OAuthBearer = sasl.OAuthBearer
)
