package frontend

import (
	"time"

	"github.com/weirmq/weir/broker/internal/access/sasl"
	"github.com/weirmq/weir/internal/grpcwire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire"
)

// Listeners configures how clients connect and authenticate. The zero value is one plaintext Kafka listener.
type Listeners struct {
	// Name and Security belong to the first Kafka listener, whose addresses are in the broker's Config.
	Name     string
	Security Security
	More     []Listener // for Kafka clients
	SASL     sasl.Config
	// BootstrapBrokers has the ids of all brokers to which the bootstrap addresses of Kafka clients lead. While they are
	// live, a failover may tell Java producers to bootstrap again. Without any, it never does.
	BootstrapBrokers []int32
	// The listeners of the other protocols, each of which is off without any.
	SQS, MNS, MQTT []Listener
	AMQP           []Listener
	AMQPManagement []Listener // RabbitMQ's management API
	// AMQPConsumerTimeout applies without x-consumer-timeout. 0 is 30 minutes, and a negative one is none.
	AMQPConsumerTimeout time.Duration
	// AMQPHeartbeat is what the broker proposes, in whole seconds. 0 is a minute, and a negative one proposes none.
	AMQPHeartbeat time.Duration
	// MQTTKeepAlive is the longest keep-alive interval of an MQTT 5 client, in whole seconds. 0 is no limit.
	MQTTKeepAlive time.Duration
	// MQTTOrigins are the sites whose pages may connect over WebSocket, as browsers write them: https://app.example.com.
	MQTTOrigins []string
	// HTTP frames the requests of SQS, MNS and AMQPManagement, which require it.
	HTTP httpwire.Framing
	// EncryptedAtRest says that the storage is encrypted, so that SQS's clients may ask for that.
	EncryptedAtRest bool
	// RocketMQ's listeners require GRPC.
	RocketMQ []Listener
	GRPC     grpcwire.Transport
	// Remoting is for RocketMQ's remoting protocol.
	Remoting []Listener
}

// Listener is an address for the clients of one protocol.
type Listener struct {
	// Name identifies the listener across brokers: Kafka clients are sent to the listeners of the same name. The
	// default is the name of the security protocol for Kafka, and otherwise that of the client protocol.
	Name          string
	Listen        string
	AdvertiseHost string // "" = the host that it is bound to
	AdvertisePort int32  // 0 = the port that it is bound to
	Security      Security
}

// Security is how a listener encrypts and authenticates.
type Security struct {
	TLS host.Network // listens with TLS; nil for plaintext
	// Kafka clients must authenticate with one of Mechanisms; empty for no SASL. With any mechanism, the clients of
	// other protocols must authenticate in their protocol's way.
	Mechanisms []sasl.Mechanism
	// ClientCertificates is set if TLS verifies the certificates of clients, and RequiresCertificate if each needs one.
	ClientCertificates, RequiresCertificate bool
}

// RequiresLogin reports whether clients must present credentials.
func (s Security) RequiresLogin() bool { return len(s.Mechanisms) > 0 }

// Protocol returns Kafka's name for the security protocol.
func (s Security) Protocol() string {
	protocol := "PLAINTEXT"
	if s.TLS != nil {
		protocol = "SSL"
	}
	if s.RequiresLogin() {
		return "SASL_" + protocol
	}
	return protocol
}
