package testrig

import (
	"log/slog"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/messaging/queueing/bus"
	"github.com/weirmq/weir/internal/grpcwire/simgrpc"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire/nethttp"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

// ACLCluster is two brokers that enforce ACLs in every protocol. Clients that need no login are super users.
type ACLCluster struct {
	*QueueCluster
	Key     AccessKey           // of the user ann
	Changes []map[string]string // the attributes of each change in the log
}

func NewACLCluster(t *testing.T) *ACLCluster {
	g := &ACLCluster{}
	r := NewClusterWith(t, 0, Options{World: sim.Config{Hooks: sim.Hooks{OnLog: g.noteChange}}})
	for range 2 {
		m := r.Add()
		m.Configure = func(_ host.Host, cfg *broker.Config, s objectstore.Store) objectstore.Store {
			cfg.Authorization = Enforcing
			cfg.Listeners = aclListeners(m.Machine.Name())
			return s
		}
		r.Start(m)
		r.AwaitServing(m)
	}
	g.QueueCluster = QueuesOn(r)
	g.Do(g.Via, func(c *Client) { g.Key, _ = c.CreateKey("ann") })
	return g
}

func aclListeners(machine string) broker.Listeners {
	open := func(port string) broker.Listener { return broker.Listener{Listen: machine + ":" + port} }
	login := func(name, port string) []broker.Listener {
		security := broker.Security{Mechanisms: []broker.Mechanism{broker.Plain}}
		return []broker.Listener{{Name: name, Listen: machine + ":" + port, Security: security}}
	}
	return broker.Listeners{
		HTTP: nethttp.Framing{}, GRPC: simgrpc.Transport{}, SASL: broker.SASL{AccessKeyRoot: "root"},
		More:           login("USERS", LoginKafkaPort),
		AMQP:           login("AMQP", AMQPPort),
		AMQPManagement: login("API", ManagementPort),
		SQS:            []broker.Listener{open(SQSPort)},
		MNS:            login("MNS", SignedMNSPort),
		MQTT:           append(login("DEVICES", LoginMQTTPort), open(MQTTPort)),
		RocketMQ:       append(login("GRPC", SignedGRPCPort), open(GRPCPort)),
		Remoting:       append(login("SIGNED", SignedRemotingPort), open(RemotingPort)),
	}
}

func (g *ACLCluster) noteChange(_ string, r slog.Record) {
	if r.Message != "change requested by a user" {
		return
	}
	change := map[string]string{}
	for a := range r.Attrs {
		change[a.Key] = a.Value.String()
	}
	g.Changes = append(g.Changes, change)
}

// Rule stores ACLs in the form "allow|deny USER TYPE NAME" for all operations. A name that ends in … is a prefix.
func (c *Client) Rule(list ...string) {
	for _, text := range list {
		words := strings.Fields(text)
		name, prefixed := strings.CutSuffix(words[3], "…")
		req := Allowing(strings.Join([]string{words[1], "ALL", words[2], name}, " "))
		if prefixed {
			req.Creations[0].ResourcePatternType = kmsg.ACLResourcePatternTypePrefixed
		}
		if words[0] == "deny" {
			req.Creations[0].PermissionType = kmsg.ACLPermissionTypeDeny
		}
		assert.Empty(c.T, ErrorCodesOf(Ask[kmsg.Response](c, req)))
	}
}

// ACLClients is the clients of one broker of an ACLCluster. Its own connection is an operator's.
type ACLClients struct {
	*Client
	Cluster *ACLCluster
}

func (g *ACLCluster) WithClients(script func(ACLClients)) {
	g.Do(g.Via, func(c *Client) { script(ACLClients{c, g}) })
}

func (s ACLClients) Wait(d time.Duration) { s.Must(s.Host.Sleep(s.Scope, d)) }

// Elsewhere returns the clients of the other broker.
func (s ACLClients) Elsewhere() ACLClients {
	return ACLClients{s.To(s.Cluster.Other(s.Cluster.Via)), s.Cluster}
}

func (s ACLClients) AnnOnKafka() *Client {
	k := s.Dial(LoginKafkaPort)
	assert.Zero(s.T, k.LogIn("PLAIN", SASLPlain(2, "ann", "pw")).ErrorCode)
	return k
}

func (s ACLClients) AnnOnAMQP() AMQPClient {
	return AMQPClient{Client: s.Dial(AMQPPort)}.LogIn("ann")
}

func (s ACLClients) AnnOnRemoting() *RemotingClient {
	return &RemotingClient{Client: s.At(SignedRemotingPort), Key: s.Cluster.Key, ID: "ann"}
}

func (s ACLClients) AnnOnGRPC() *GRPCClient {
	k := s.GRPC(SignedGRPCPort)
	k.Sign(s.Cluster.Key, s.Host.Wall())
	return k
}

// AsAnn runs a call of the bus on the broker, in the background.
func (s ACLClients) AsAnn(call func(bus.Client, *host.Scope)) {
	m := s.Cluster.Via
	m.On(0, func(sc *host.Scope) { call(m.busWithKey("ann", s.Cluster.Key.ID), sc) })
	s.Wait(time.Second)
}

// Enforcing makes the clients of the plaintext listener super users.
var Enforcing = broker.Authorization{Enabled: true, SuperUsers: "User:ANONYMOUS"}

// Allowing takes ACLs in the form "USER OPERATION TYPE NAME".
func Allowing(list ...string) *kmsg.CreateACLsRequest {
	req := &kmsg.CreateACLsRequest{Version: 3}
	for _, text := range list {
		words := strings.Fields(text)
		op, _ := kmsg.ParseACLOperation(words[1]) // a typo is UNKNOWN, which the broker refuses
		kind, _ := kmsg.ParseACLResourceType(words[2])
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{
			Principal: "User:" + words[0], Operation: op, ResourceType: kind, ResourceName: words[3], Host: "*",
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, PermissionType: kmsg.ACLPermissionTypeAllow,
		})
	}
	return req
}

func (c *Client) Allow(list ...string) {
	assert.Empty(c.T, ErrorCodesOf(Ask[kmsg.Response](c, Allowing(list...))))
}

// Revoke deletes the ACLs of a resource name, or all for nil.
func (c *Client) Revoke(name *string) kmsg.DeleteACLsResponseResult {
	return Ask[*kmsg.DeleteACLsResponse](c, &kmsg.DeleteACLsRequest{Version: 3, Filters: []kmsg.DeleteACLsRequestFilter{
		{ResourceType: 1, ResourceName: name, ResourcePatternType: 1, Operation: 1, PermissionType: 1},
	}}).Results[0]
}

// ErrorCodesOf returns the distinct error codes anywhere in a response.
func ErrorCodesOf(resp kmsg.Response) (codes []int) {
	var walk func(v reflect.Value)
	walk = func(v reflect.Value) {
		for i := range v.NumField() {
			switch f := v.Field(i); {
			case strings.HasSuffix(v.Type().Field(i).Name, "ErrorCode") && f.Int() != 0:
				codes = append(codes, int(f.Int()))
			case f.Kind() == reflect.Slice && f.Type().Elem().Kind() == reflect.Struct:
				for j := range f.Len() {
					walk(f.Index(j))
				}
			}
		}
	}
	walk(reflect.ValueOf(resp).Elem())
	slices.Sort(codes)
	return slices.Compact(codes)
}

func (g *ACLCluster) ReplaceRules(list ...string) {
	g.WithClients(func(s ACLClients) {
		s.Revoke(nil)
		s.Rule(list...)
	})
}

// AssertLogged takes "REQUEST NAME" for each change since the last call, all of which ann has made at one listener.
func (s ACLClients) AssertLogged(listener string, want ...string) {
	s.T.Helper()
	var got []string
	for _, change := range s.Cluster.Changes {
		got = append(got, strings.TrimSpace(change["request"]+" "+change["name"]))
		assert.Subset(s.T, change,
			map[string]string{"principal": "User:ann", "client": "clients", "listener": listener, "confirmed": "true"})
	}
	assert.Equal(s.T, want, got)
	s.Cluster.Changes = nil
}
