package amqpwire

// MethodID is a class id and a method id.
type MethodID uint32

// The methods. The others of the specification and of RabbitMQ are not decoded.
const (
	ConnectionStart   MethodID = 10<<16 | 10
	ConnectionStartOK MethodID = 10<<16 | 11
	ConnectionTune    MethodID = 10<<16 | 30
	ConnectionTuneOK  MethodID = 10<<16 | 31
	ConnectionOpen    MethodID = 10<<16 | 40
	ConnectionOpenOK  MethodID = 10<<16 | 41
	ConnectionClose   MethodID = 10<<16 | 50
	ConnectionCloseOK MethodID = 10<<16 | 51

	ConnectionUpdateSecret   MethodID = 10<<16 | 70
	ConnectionUpdateSecretOK MethodID = 10<<16 | 71

	ChannelOpen    MethodID = 20<<16 | 10
	ChannelOpenOK  MethodID = 20<<16 | 11
	ChannelFlow    MethodID = 20<<16 | 20
	ChannelFlowOK  MethodID = 20<<16 | 21
	ChannelClose   MethodID = 20<<16 | 40
	ChannelCloseOK MethodID = 20<<16 | 41

	AccessRequest   MethodID = 30<<16 | 10
	AccessRequestOK MethodID = 30<<16 | 11

	ExchangeDeclare   MethodID = 40<<16 | 10
	ExchangeDeclareOK MethodID = 40<<16 | 11
	ExchangeDelete    MethodID = 40<<16 | 20
	ExchangeDeleteOK  MethodID = 40<<16 | 21
	ExchangeBind      MethodID = 40<<16 | 30
	ExchangeBindOK    MethodID = 40<<16 | 31
	ExchangeUnbind    MethodID = 40<<16 | 40
	ExchangeUnbindOK  MethodID = 40<<16 | 51

	QueueDeclare   MethodID = 50<<16 | 10
	QueueDeclareOK MethodID = 50<<16 | 11
	QueueBind      MethodID = 50<<16 | 20
	QueueBindOK    MethodID = 50<<16 | 21
	QueuePurge     MethodID = 50<<16 | 30
	QueuePurgeOK   MethodID = 50<<16 | 31
	QueueDelete    MethodID = 50<<16 | 40
	QueueDeleteOK  MethodID = 50<<16 | 41
	QueueUnbind    MethodID = 50<<16 | 50
	QueueUnbindOK  MethodID = 50<<16 | 51

	BasicQos       MethodID = 60<<16 | 10
	BasicQosOK     MethodID = 60<<16 | 11
	BasicConsume   MethodID = 60<<16 | 20
	BasicConsumeOK MethodID = 60<<16 | 21
	BasicCancel    MethodID = 60<<16 | 30
	BasicCancelOK  MethodID = 60<<16 | 31
	BasicPublish   MethodID = 60<<16 | 40
	BasicReturn    MethodID = 60<<16 | 50
	BasicDeliver   MethodID = 60<<16 | 60
	BasicGet       MethodID = 60<<16 | 70
	BasicGetOK     MethodID = 60<<16 | 71
	BasicGetEmpty  MethodID = 60<<16 | 72
	BasicAck       MethodID = 60<<16 | 80
	BasicReject    MethodID = 60<<16 | 90
	BasicRecover   MethodID = 60<<16 | 110
	BasicRecoverOK MethodID = 60<<16 | 111
	BasicNack      MethodID = 60<<16 | 120

	ConfirmSelect   MethodID = 85<<16 | 10
	ConfirmSelectOK MethodID = 85<<16 | 11

	TxSelect     MethodID = 90<<16 | 10
	TxSelectOK   MethodID = 90<<16 | 11
	TxCommit     MethodID = 90<<16 | 20
	TxCommitOK   MethodID = 90<<16 | 21
	TxRollback   MethodID = 90<<16 | 30
	TxRollbackOK MethodID = 90<<16 | 31
)

// features names the methods that are not decoded.
var features = map[MethodID]string{60<<16 | 100: "basic.recover-async"}

// Method is the fields of all methods. Each leaves those of the others zero.
type Method struct {
	ID MethodID

	Queue, Exchange, Key, Consumer string
	// Destination is the exchange that is bound to Exchange.
	Destination string
	// Text is a reply text, the type of an exchange, a mechanism or a virtual host.
	Text string
	// Data is the mechanisms that a server offers, or a client's response or new secret.
	Data []byte
	// Args are arguments, or a peer's properties.
	Args Table

	Tag                                          uint64
	Cause                                        MethodID
	Messages, Consumers, PrefetchBytes, FrameMax uint32
	Code                                         Code
	Prefetch, ChannelMax, Heartbeat              uint16

	Passive, Durable, Exclusive, AutoDelete, Internal, IfUnused, IfEmpty, NoWait bool
	NoLocal, NoAck, Mandatory, Immediate, Redelivered, Multiple, Requeue         bool
	Global, Active                                                               bool
}

// Decode reads the payload of a method frame. After an error ID may be set.
func (m *Method) Decode(payload []byte) error {
	*m = Method{}
	c := codec{p: payload, reading: true}
	switch known := c.method(m); {
	case known || c.bad:
		return c.finish("method")
	case features[m.ID] != "":
		return Errorf(NotImplemented, "%s is not supported", features[m.ID])
	}
	return Errorf(NotImplemented, "method %d of class %d is not supported", uint16(m.ID), m.ID>>16)
}

// Append appends a method frame.
func (m *Method) Append(dst []byte, channel uint16) []byte {
	c := codec{p: beginFrame(dst, FrameMethod, channel)}
	c.method(m)
	return endFrame(c.p, len(dst))
}

func (c *codec) method(m *Method) (known bool) {
	number(c, &m.ID)
	return c.basicMethod(m) || c.declaration(m) || c.connectionMethod(m)
}

// ticket is a reserved field, and the strings that follow it.
func (c *codec) ticket(names ...*string) {
	number(c, new(uint16))
	c.shorts(names...)
}

func (c *codec) connectionMethod(m *Method) (known bool) {
	switch m.ID {
	case ConnectionStart:
		number(c, new(uint16(9))) // the version
		c.table(&m.Args)
		sized[uint32](c, &m.Data)
		sized[uint32](c, new([]byte("en_US")))
	case ConnectionStartOK:
		c.table(&m.Args)
		c.shorts(&m.Text)
		sized[uint32](c, &m.Data)
		c.shorts(new("en_US"))
	case ConnectionTune, ConnectionTuneOK:
		number(c, &m.ChannelMax)
		number(c, &m.FrameMax)
		number(c, &m.Heartbeat)
	case ConnectionOpen:
		c.shorts(&m.Text, new(""))
		c.bits(new(false))
	case ConnectionOpenOK, ChannelOpen:
		c.shorts(new(""))
	case ConnectionClose, ChannelClose:
		number(c, &m.Code)
		c.shorts(&m.Text)
		number(c, &m.Cause)
	case ChannelOpenOK:
		sized[uint32](c, new([]byte))
	case ChannelFlow, ChannelFlowOK:
		c.bits(&m.Active)
	case AccessRequest:
		c.shorts(new(""))
		c.bits(new(false))
	case AccessRequestOK:
		number(c, new(uint16(1))) // the ticket
	case ConfirmSelect:
		c.bits(&m.NoWait)
	case ConnectionUpdateSecret:
		sized[uint32](c, &m.Data)
		c.shorts(&m.Text)
	case ConnectionUpdateSecretOK, ConnectionCloseOK, ChannelCloseOK, ConfirmSelectOK:
	case TxSelect, TxSelectOK, TxCommit, TxCommitOK, TxRollback, TxRollbackOK:
	default:
		return false
	}
	return true
}

func (c *codec) declaration(m *Method) (known bool) {
	switch m.ID {
	case ExchangeDeclare:
		c.ticket(&m.Exchange, &m.Text)
		c.bits(&m.Passive, &m.Durable, &m.AutoDelete, &m.Internal, &m.NoWait)
		c.table(&m.Args)
	case ExchangeDelete:
		c.ticket(&m.Exchange)
		c.bits(&m.IfUnused, &m.NoWait)
	case ExchangeBind, ExchangeUnbind:
		c.ticket(&m.Destination, &m.Exchange, &m.Key)
		c.bits(&m.NoWait)
		c.table(&m.Args)
	case QueueDeclare:
		c.ticket(&m.Queue)
		c.bits(&m.Passive, &m.Durable, &m.Exclusive, &m.AutoDelete, &m.NoWait)
		c.table(&m.Args)
	case QueueDeclareOK:
		c.shorts(&m.Queue)
		number(c, &m.Messages)
		number(c, &m.Consumers)
	case QueueBind:
		c.ticket(&m.Queue, &m.Exchange, &m.Key)
		c.bits(&m.NoWait)
		c.table(&m.Args)
	case QueueUnbind:
		c.ticket(&m.Queue, &m.Exchange, &m.Key)
		c.table(&m.Args)
	case QueuePurge:
		c.ticket(&m.Queue)
		c.bits(&m.NoWait)
	case QueueDelete:
		c.ticket(&m.Queue)
		c.bits(&m.IfUnused, &m.IfEmpty, &m.NoWait)
	case QueuePurgeOK, QueueDeleteOK:
		number(c, &m.Messages)
	case ExchangeDeclareOK, ExchangeDeleteOK, ExchangeBindOK, ExchangeUnbindOK, QueueBindOK, QueueUnbindOK:
	default:
		return false
	}
	return true
}

func (c *codec) basicMethod(m *Method) (known bool) {
	switch m.ID {
	case BasicQos:
		number(c, &m.PrefetchBytes)
		number(c, &m.Prefetch)
		c.bits(&m.Global)
	case BasicConsume:
		c.ticket(&m.Queue, &m.Consumer)
		c.bits(&m.NoLocal, &m.NoAck, &m.Exclusive, &m.NoWait)
		c.table(&m.Args)
	case BasicConsumeOK, BasicCancelOK:
		c.shorts(&m.Consumer)
	case BasicCancel:
		c.shorts(&m.Consumer)
		c.bits(&m.NoWait)
	case BasicPublish:
		c.ticket(&m.Exchange, &m.Key)
		c.bits(&m.Mandatory, &m.Immediate)
	case BasicReturn:
		number(c, &m.Code)
		c.shorts(&m.Text, &m.Exchange, &m.Key)
	case BasicDeliver:
		c.shorts(&m.Consumer)
		c.delivery(m)
	case BasicGet:
		c.ticket(&m.Queue)
		c.bits(&m.NoAck)
	case BasicGetOK:
		c.delivery(m)
		number(c, &m.Messages)
	case BasicGetEmpty:
		c.shorts(new(""))
	case BasicAck:
		number(c, &m.Tag)
		c.bits(&m.Multiple)
	case BasicReject:
		number(c, &m.Tag)
		c.bits(&m.Requeue)
	case BasicNack:
		number(c, &m.Tag)
		c.bits(&m.Multiple, &m.Requeue)
	case BasicRecover:
		c.bits(&m.Requeue)
	case BasicQosOK, BasicRecoverOK:
	default:
		return false
	}
	return true
}

func (c *codec) delivery(m *Method) {
	number(c, &m.Tag)
	c.bits(&m.Redelivered)
	c.shorts(&m.Exchange, &m.Key)
}
