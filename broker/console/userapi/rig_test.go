package userapi

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/internal/httpwire/nethttp"
	"github.com/weirmq/weir/objectstore/filestore"
)

const (
	patience = 2 * time.Minute
	pause    = 20 * time.Millisecond
)

// rig is a node with the API on it.
type rig struct {
	t    *testing.T
	node *node.Node
	api  *API
}

func nodeConfig() node.Config {
	cfg := node.Default(256 << 20)
	cfg.NodeID, cfg.Listen = 1, "127.0.0.1:0"
	cfg.WALCapacity, cfg.MetaBytes, cfg.GroupInitialDelay = 128<<20, 16<<20, time.Millisecond
	return cfg
}

// secured adds logins, ACLs, the super user admin, an MQTT listener, and an SQS listener without a login.
func secured(cfg node.Config) node.Config {
	cfg.Listeners.Security.Mechanisms = []broker.Mechanism{broker.Plain, broker.ScramSHA256}
	cfg.Listeners.SASL = broker.SASL{BootstrapUser: "admin", BootstrapPassword: passwordOf("admin")}
	cfg.Listeners.SQS, cfg.Listeners.HTTP = []broker.Listener{{Listen: "127.0.0.1:0"}}, nethttp.Framing{}
	cfg.Listeners.MQTT = []broker.Listener{{Listen: "127.0.0.1:0", Security: cfg.Listeners.Security}}
	cfg.Authorization = broker.Authorization{Enabled: true, SuperUsers: "User:admin"}
	return cfg
}

func passwordOf(user string) string { return user + "-password" }

// startRig starts a node. Those of one cluster share a directory.
func startRig(t *testing.T, shared string, cfg node.Config) *rig {
	h, err := oshost.New(oshost.Config{Data: t.TempDir(), Volumes: shared, Log: slog.DiscardHandler})
	require.NoError(t, err)
	store, err := oshost.New(oshost.Config{Data: shared, Log: slog.DiscardHandler})
	require.NoError(t, err)
	t.Cleanup(func() { h.Close(nil); h.Wait(); store.Close(nil) })
	volume, err := store.Disk().Volume(nil, "store")
	require.NoError(t, err)
	cfg.Store, err = filestore.New(h, volume, "objects", "the test's store")
	require.NoError(t, err)
	n, err := node.Start(h.Root(), h, cfg)
	require.NoError(t, err)
	api := New(Config{Log: h.Log(), Relay: func() Relay { return node.NewConsoleRelay(n) }})
	return &rig{t, n, api}
}

// client connects to the Kafka listener. user is empty for an unsecured node.
func (r *rig) client(user string, opts ...kgo.Opt) *kgo.Client {
	opts = append([]kgo.Opt{
		kgo.SeedBrokers(r.node.Advertised()), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(pause), kgo.WithContext(r.t.Context()),
	}, opts...)
	if user != "" {
		opts = append(opts, kgo.SASL(plain.Auth{User: user, Pass: passwordOf(user)}.AsMechanism()))
	}
	client, err := kgo.NewClient(opts...)
	require.NoError(r.t, err)
	r.t.Cleanup(client.Close)
	return client
}

func (r *rig) produce(client *kgo.Client, records ...*kgo.Record) {
	require.NoError(r.t, client.ProduceSync(r.t.Context(), records...).FirstErr())
}

func (r *rig) setPassword(user, password string) {
	results, err := kadm.NewClient(r.client("admin")).AlterUserSCRAMs(r.t.Context(), nil,
		[]kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: password}})
	require.NoError(r.t, err)
	require.NoError(r.t, results.Error())
}

func (r *rig) allow(acl *kadm.ACLBuilder) {
	results, err := kadm.NewClient(r.client("admin")).CreateACLs(r.t.Context(),
		acl.ResourcePatternType(kadm.ACLPatternLiteral))
	require.NoError(r.t, err)
	require.NoError(r.t, results[0].Err)
}

// addTenant creates a tenant with one new user.
func (r *rig) addTenant(name, user string) {
	r.setPassword(user, passwordOf(user))
	req := kmsg.NewPtrIncrementalAlterConfigsRequest()
	req.Resources = []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: tenant.ResourceType, ResourceName: name,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: tenant.ActionKey, Value: new(string(tenant.Create))},
			{Name: tenant.UserKeyPrefix + user, Value: new(string(tenant.FullAccess))},
		},
	}}
	resp, err := req.RequestWith(r.t.Context(), r.client("admin"))
	require.NoError(r.t, err)
	require.Nil(r.t, resp.Resources[0].ErrorMessage)
}

func (r *rig) addressOf(protocol string) string {
	list := r.node.Broker().Endpoints()
	return list[slices.IndexFunc(list, func(e broker.Endpoint) bool { return e.Protocol == protocol })].Addr
}

// addQueue creates an SQS queue with one message.
func (r *rig) addQueue(name string) {
	r.allow(kadm.NewACLs().Allow("User:ANONYMOUS").AllowHosts("*").Topics(name).Operations(kadm.OpAll))
	url := "http://" + r.addressOf("SQS") + "/"
	for _, call := range [][2]string{
		{"CreateQueue", `{"QueueName":"` + name + `"}`},
		{"SendMessage", `{"QueueUrl":"` + url + `000000000000/` + name + `","MessageBody":"job"}`},
	} {
		req, err := http.NewRequest(http.MethodPost, url, strings.NewReader(call[1]))
		require.NoError(r.t, err)
		req.Header.Set("X-Amz-Target", "AmazonSQS."+call[0])
		req.Header.Set("Content-Type", "application/x-amz-json-1.0")
		resp, err := http.DefaultClient.Do(req)
		require.NoError(r.t, err)
		require.NoError(r.t, resp.Body.Close())
		require.Equal(r.t, http.StatusOK, resp.StatusCode, call[0])
	}
}

// browser sends requests straight to the handler, so it can claim any address.
type browser struct {
	*rig
	origin, peer string
	header       http.Header
}

func (r *rig) browser() *browser {
	return &browser{r, "http://localhost:9644", "127.0.0.1:50000", http.Header{"Content-Type": {"application/json"}}}
}

func (r *rig) loggedIn(user string) *browser {
	b := r.browser()
	require.Equal(r.t, http.StatusOK, b.login(user, passwordOf(user)).Code)
	return b
}

func (b *browser) login(user, password string) *httptest.ResponseRecorder {
	w := b.send("login", object{"user": user, "password": password})
	for _, cookie := range w.Result().Cookies() {
		b.header.Set("Cookie", cookie.Name+"="+cookie.Value)
		var who standing
		require.NoError(b.t, json.Unmarshal(w.Body.Bytes(), &who))
		b.header.Set(secretHeader, who.Secret)
	}
	return w
}

type object = map[string]any

// send is a GET if body is nil, and otherwise a POST.
func (b *browser) send(route string, body any) *httptest.ResponseRecorder {
	req := httptest.NewRequest(http.MethodGet, b.origin+Prefix+route, nil)
	if body != nil {
		data, err := json.Marshal(body)
		assert.NoError(b.t, err)
		req = httptest.NewRequest(http.MethodPost, b.origin+Prefix+route, bytes.NewReader(data))
	}
	req.RemoteAddr, req.Header = b.peer, b.header
	w := httptest.NewRecorder()
	b.api.ServeHTTP(w, req)
	return w
}

func (b *browser) fails(route string, body any, status int, text string) {
	b.t.Helper()
	w := b.send(route, body)
	assert.Equal(b.t, status, w.Code, "%s: %.300s", route, w.Body)
	assert.Contains(b.t, w.Body.String(), text, route)
}

// await repeats a GET until its response has text.
func (b *browser) await(route, text string) {
	b.t.Helper()
	require.EventuallyWithT(b.t, func(t *assert.CollectT) {
		w := b.send(route, nil)
		require.Equal(t, http.StatusOK, w.Code, w.Body)
		require.Contains(t, w.Body.String(), text)
	}, patience, pause, route)
}

func ask[T any](b *browser, route string, body any) (v T) {
	b.t.Helper()
	w := b.send(route, body)
	require.Equal(b.t, http.StatusOK, w.Code, "%s: %.300s", route, w.Body)
	require.NoError(b.t, json.Unmarshal(w.Body.Bytes(), &v))
	return v
}

// create creates a topic, and waits for its leaders.
func (b *browser) create(topic string, partitions int, settings object) {
	b.t.Helper()
	ask[topicRow](b, "create?topic="+topic, object{"partitions": partitions, "settings": settings})
	b.await("partitions?state=offline&topic="+topic, `"total":0`)
}
