package resident

import (
	"slices"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/internal/grpcwire/simgrpc"
	"github.com/weirmq/weir/internal/httpwire/simhttp"
)

// KafkaPort is where every broker must serve Kafka.
const KafkaPort = "9092"

const (
	mqttPort     = "1883"
	amqpPort     = "5672"
	sqsPort      = "9324"
	rocketMQPort = "8081"
	remotingPort = "9876"
)

// Protocol is what an application speaks, and which of its features the application uses.
type Protocol struct {
	Name string
	port string
	// Each runs until its connection has ended.
	produce, consume func(*client) error
}

// bodyPrefix begins each message. Its id follows.
func (p Protocol) bodyPrefix() string { return p.Name + " message " }

// IsKafka reports whether the application speaks Kafka's protocol.
func (p Protocol) IsKafka() bool { return p.port == KafkaPort }

// These need no feature level. The messages of Offsets are the commits of a Kafka group.
var (
	Kafka   = Protocol{"kafka", KafkaPort, produceKafka, consumeKafka}
	Offsets = Protocol{"offsets", KafkaPort, commitOffsets, fetchOffsets}
)

// Kafka with an idempotent or a transactional producer, and each kind of consumer.
var (
	Idempotent    = Protocol{"idempotent", KafkaPort, produceIdempotently, consumeKafka}
	Transactions  = Protocol{"transactions", KafkaPort, produceInTransactions, consumeTransactions}
	ClassicGroup  = Protocol{"classic-group", KafkaPort, produceIdempotently, consumeInClassicGroup}
	ConsumerGroup = Protocol{"consumer-group", KafkaPort, produceIdempotently, consumeInConsumerGroup}
	ShareGroup    = Protocol{"share-group", KafkaPort, produceIdempotently, consumeInShareGroup}
)

// The other protocols. The comments of the clients say what each variant does.
var (
	MQTT            = mqttClient{name: "mqtt", qos: 1}.protocol()
	MQTTSession     = mqttClient{name: "mqtt-session", qos: 1, persistent: true}.protocol()
	MQTTExactlyOnce = mqttClient{name: "mqtt-qos2", qos: 2, persistent: true}.protocol()
	MQTTShared      = mqttClient{name: "mqtt-shared", qos: 1, persistent: true, shared: true}.protocol()
	MQTTWill        = Protocol{"mqtt-will", mqttPort, leaveWills, MQTTSession.consume}

	AMQP            = amqpClient{}.protocol("amqp")
	AMQPDeadLetters = amqpClient{deadLetters: true}.protocol("amqp-dead-letters")

	SQS        = sqsClient{}.protocol("sqs")
	SQSFIFO    = sqsClient{fifo: true}.protocol("sqs-fifo")
	SQSDelayed = sqsClient{delaySeconds: 1}.protocol("sqs-delayed")

	RocketMQ             = Protocol{"rocketmq", rocketMQPort, produceRocketMQ, consumeRocketMQ}
	RocketMQTransactions = Protocol{"rocketmq-transactions", rocketMQPort, produceHalfMessages, consumeRocketMQ}
	Remoting             = Protocol{"remoting", remotingPort, produceRemoting, consumeRemoting}
)

// Protocols lists those that run under lasting cuts.
var Protocols = []Protocol{Kafka, Offsets, MQTT, AMQP, SQS, RocketMQ}

// Listen adds the listeners of some protocols to those of a broker, unless it has them already.
func Listen(l *broker.Listeners, protocols ...Protocol) {
	l.HTTP = simhttp.Framing{}
	l.GRPC = simgrpc.Transport{}
	byPort := map[string]*[]broker.Listener{
		mqttPort: &l.MQTT, amqpPort: &l.AMQP, sqsPort: &l.SQS, rocketMQPort: &l.RocketMQ, remotingPort: &l.Remoting,
	}
	for _, p := range protocols {
		listeners := byPort[p.port]
		onPort := func(l broker.Listener) bool { return l.Listen == ":"+p.port }
		if listeners != nil && !slices.ContainsFunc(*listeners, onPort) {
			*listeners = append(*listeners, broker.Listener{Listen: ":" + p.port})
		}
	}
}
