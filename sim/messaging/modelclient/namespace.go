package modelclient

import (
	"cmp"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/harness/kafkawire"
	"github.com/weirmq/weir/sim/messaging/clientconn"
	"github.com/weirmq/weir/sim/messaging/model"
	"github.com/weirmq/weir/sim/messaging/queueclient"
)

// The ports of a simulated broker's listeners without a login. See queueclient.LoginPort for the others.
const (
	KafkaPort = "9092"
	MQTTPort  = "1883"
	// ManagementPort is not RabbitMQ's, which is the LoginPort of AMQP.
	ManagementPort = "5680"
)

// Port returns that of the protocol's listener without a login.
func (p Protocol) Port() string {
	return map[Protocol]string{AMQP: queueclient.AMQPPort, SQS: queueclient.SQSPort, MQTT: MQTTPort}[p]
}

// Namespace is the names of one tenant of a simulated cluster, or those of the users without a tenant.
type Namespace struct {
	tenant   string
	login    *queueclient.Login // nil without a tenant
	brokers  func() []string
	prepared int // steps of Prepare that have succeeded
}

// VHost is the virtual host that each namespace has besides "/".
const VHost = "shop"

// NewNamespace takes the names of the brokers' machines, and the time by which requests are signed. tenant may be "".
func NewNamespace(tenant string, brokers func() []string, wall func() time.Time) *Namespace {
	n := &Namespace{tenant: tenant, brokers: brokers}
	if tenant != "" {
		n.login = &queueclient.Login{User: "user-of-" + tenant, Password: "model-password", Wall: wall}
	}
	return n
}

// Prepare goes on with creating the tenant, its user and the virtual host, and reports whether all exist. Only one task
// may call it at a time.
func (n *Namespace) Prepare(t Task) bool {
	admin := queueclient.Admin(func(req kmsg.Request) kmsg.Response {
		resp, _ := n.ask(t, nil, req) // each step may be repeated
		return resp
	})
	var steps []func() bool
	if n.login != nil { // the credentials come last, so a broker that accepts them knows the tenant
		steps = append(steps,
			func() bool { return admin.AddToTenant(n.login, n.tenant) },
			func() bool { return admin.SetPassword(n.login) },
			func() bool { return admin.CreateKey(n.login) })
	}
	steps = append(steps, func() bool {
		response, _ := n.manage(t, manage.Request{Op: manage.CreateVHost, Name: VHost})
		_, err := manage.DecodeResponse[struct{}](response)
		return err == nil
	})
	for n.prepared < len(steps) && steps[n.prepared]() {
		n.prepared++
	}
	return n.prepared == len(steps)
}

// Target returns the namespace as a protocol's clients reach it. vhost is "" or VHost.
func (n *Namespace) Target(protocol Protocol, vhost string) Target {
	return Target{
		Protocol: protocol, Login: n.login, VHost: vhost,
		Addrs:           func() []string { return n.addrs(n.login, protocol.Port()) },
		ManagementAddrs: func() []string { return n.addrs(n.login, ManagementPort) },
		Label:           cmp.Or(n.tenant, "everyone") + "/" + vhost,
		StoredName: func(queue string) string {
			if protocol == AMQP && vhost != "" {
				queue = "vhost-" + vhost + "--" + queue
			}
			if n.tenant != "" {
				queue = tenant.NamespaceOf(n.tenant).Add(queue)
			}
			return queue
		},
		Redrive: func(t Task, from, to string) model.RedriveOutcome {
			request := manage.Request{Op: manage.Redrive, Name: from, To: to, Limit: t.Rand.IntN(4)}
			return redriveOutcome(n.manage(t, request))
		},
	}
}

func (n *Namespace) addrs(login *queueclient.Login, port string) (addrs []string) {
	if login != nil {
		port = queueclient.LoginPort(port)
	}
	for _, broker := range n.brokers() {
		addrs = append(addrs, broker+":"+port)
	}
	return addrs
}

// redriveOutcome takes the results of manage.
func redriveOutcome(response []byte, sent bool) model.RedriveOutcome {
	result, err := manage.DecodeResponse[manage.Redriven](response)
	refusal, answered := errors.AsType[*manage.Error](err)
	switch {
	case !sent:
		return model.RedriveRefused
	case err == nil:
		return model.RedriveDone
	case !answered:
		return model.RedriveUnanswered
	case refusal.Code == manage.Unavailable || result.Moved > 0:
		return model.RedriveFailed
	}
	return model.RedriveRefused
}

// manage sends a request of weir's commands as the namespace's user, and returns the encoded response or nil.
func (n *Namespace) manage(t Task, request manage.Request) (response []byte, sent bool) {
	req := kmsg.NewPtrDescribeClusterRequest()
	req.UnknownTags.Set(manage.Tag, request.Encode())
	answer, sent := n.ask(t, n.login, req)
	if resp, ok := answer.(*kmsg.DescribeClusterResponse); ok {
		resp.UnknownTags.Each(func(tag uint32, value []byte) {
			if tag == manage.Tag {
				response = value
			}
		})
	}
	return response, sent
}

// ask sends a Kafka request over a new connection, and returns the response or nil. login may be nil.
func (n *Namespace) ask(t Task, login *queueclient.Login, req kmsg.Request) (_ kmsg.Response, sent bool) {
	conn, err := t.dial(n.addrs(login, KafkaPort))
	if err != nil {
		return nil, false
	}
	defer conn.HangUp()
	if login != nil {
		if askKafka(conn, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"}) == nil {
			return nil, false
		}
		plain := []byte("\x00" + login.User + "\x00" + login.Password)
		answer := askKafka(conn, &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: plain})
		if resp, ok := answer.(*kmsg.SASLAuthenticateResponse); !ok || resp.ErrorCode != 0 {
			return nil, false
		}
	}
	return askKafka(conn, req), true
}

// askKafka returns nil without a response.
func askKafka(conn *clientconn.Conn, req kmsg.Request) kmsg.Response {
	conn.StartRequest(0)
	resp := req.ResponseKind()
	if new(kafkawire.Client).Call(conn, req, resp) != nil {
		return nil
	}
	return resp
}
