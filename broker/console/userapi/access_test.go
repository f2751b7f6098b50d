package userapi

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/weirmq/weir/broker/console"
	"github.com/weirmq/weir/broker/console/records"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/rpc"
)

// refusesEveryRoute checks that a browser gets nothing.
func (b *browser) refusesEveryRoute(status int, text string) {
	b.t.Helper()
	for name := range routes {
		method, route, _ := strings.Cut(name, " ")
		var body any
		if method == http.MethodPost {
			body = object{}
		}
		b.fails(route+"?topic=t&group=g", body, status, text)
	}
}

func TestUnsecuredServerServesLoopbackOnly(t *testing.T) {
	r := startRig(t, t.TempDir(), nodeConfig())
	r.browser().create("t", 1, nil)
	for _, origin := range []string{"http://localhost", "http://127.0.0.1:1", "http://[::1]:9644", "http://LOCALHOST:1"} {
		b := r.browser()
		b.origin = origin
		assert.Equal(t, accessAnonymous, ask[standing](b, "session", nil).Access, origin)
	}
	for _, change := range []func(*browser){
		func(b *browser) { b.peer = "192.0.2.1:1" },
		func(b *browser) { b.peer, b.origin = "192.0.2.1:1", "https://localhost" },
		func(b *browser) { b.origin = "http://rebound.example:9644" },
		func(b *browser) { b.origin = "http://localhost.example" },
		func(b *browser) { b.header.Set("X-Forwarded-For", "127.0.0.1") },
		func(b *browser) { b.header.Set("X-Forwarded-Proto", "") },
		func(b *browser) { b.header.Set("Forwarded", "for=192.0.2.1") },
		func(b *browser) { b.header.Set("Referer", "https://proxy.example/") },
		func(b *browser) { b.header.Set("X-Real-IP", "192.0.2.1") },
	} {
		b := r.browser()
		change(b)
		b.refusesEveryRoute(http.StatusForbidden, "only at localhost")
	}
	for name, value := range map[string]string{"Sec-Fetch-Site": "same-site", "Origin": "http://localhost:8080"} {
		b := r.browser()
		b.header.Set(name, value)
		b.refusesEveryRoute(http.StatusForbidden, "another site")
	}
	form := r.browser()
	form.header.Set("Content-Type", "text/plain")
	form.fails("produce?topic=t", object{}, http.StatusUnsupportedMediaType, "application/json")
	r.browser().fails("produce?topic=t", nil, http.StatusNotFound, "no such route")
	r.browser().fails("acls", nil, http.StatusNotFound, "--acls")
	assert.Empty(t, ask[records.Page](r.browser(), "records?topic=t", nil).Records)

	r.api.cfg.NeedsLogin = true
	r.browser().refusesEveryRoute(http.StatusForbidden, "--allow-anonymous=http")
	r.api.cfg.HasToken = true
	r.browser().refusesEveryRoute(http.StatusForbidden, "token does not give access")
	r.api.cfg.Disabled = true
	r.browser().refusesEveryRoute(http.StatusForbidden, "--http-read-only")
}

func TestServerWithCertificatesOnlyServesNobody(t *testing.T) {
	for _, cfg := range []node.Config{nodeConfig(), secured(nodeConfig())} {
		cfg.Listeners.Security.ClientCertificates, cfg.Listeners.Security.RequiresCertificate = true, true
		b := startRig(t, t.TempDir(), cfg).browser()
		b.refusesEveryRoute(http.StatusForbidden, "Add a SASL listener")
		b.fails("login", object{"user": "admin", "password": passwordOf("admin")}, http.StatusForbidden, "certificate")
	}
}

func TestLoginsEndWithTheirCredentials(t *testing.T) {
	r := startRig(t, t.TempDir(), secured(nodeConfig()))
	r.setPassword("alice", passwordOf("alice"))
	b := r.browser()
	b.refusesEveryRoute(http.StatusUnauthorized, "log in")
	for _, user := range []string{"alice", "nobody", "ANONYMOUS", ""} {
		b.fails("login", object{"user": user, "password": "wrong"}, http.StatusUnauthorized, "invalid user name or password")
	}
	b.peer = "192.0.2.1:1"
	b.fails("login", object{"user": "alice", "password": passwordOf("alice")}, http.StatusForbidden, "needs HTTPS")
	b.origin = "https://weir.example"
	assert.Regexp(t, "HttpOnly; Secure; SameSite=Strict", b.login("alice", passwordOf("alice")).Header().Get("Set-Cookie"))
	assert.Equal(t, standing{Access: accessUser, User: "alice"}, ask[standing](b, "session", nil))

	r.setPassword("alice", "another")
	b.refusesEveryRoute(http.StatusUnauthorized, "log in")
	require.Equal(t, http.StatusOK, b.login("alice", "another").Code)
	_, err := kadm.NewClient(r.client("admin")).AlterUserSCRAMs(t.Context(),
		[]kadm.DeleteSCRAM{{User: "alice", Mechanism: kadm.ScramSha256}}, nil)
	require.NoError(t, err)
	b.fails("topics", nil, http.StatusUnauthorized, "log in")

	b = r.loggedIn("admin")
	b.header.Del(secretHeader)
	b.fails("topics", nil, http.StatusUnauthorized, "log in")
	b = r.loggedIn("admin")
	assert.True(t, ask[standing](b, "session", nil).Operator)
	ask[standing](b, "logout", object{})
	b.fails("topics", nil, http.StatusUnauthorized, "log in")

	r.api.cfg.ExposesPasswords = true
	b.fails("login", object{}, http.StatusForbidden, "console of a broker")
}

func TestUsersSeeWhatKafkaShowsThem(t *testing.T) {
	r := startRig(t, t.TempDir(), secured(nodeConfig()))
	r.setPassword("alice", passwordOf("alice"))
	r.addTenant("shop", "bob")
	r.addQueue("jobs")
	admin, alice, bob := r.loggedIn("admin"), r.loggedIn("alice"), r.loggedIn("bob")
	for b, value := range map[*browser]string{admin: "outside", bob: "inside"} {
		b.create("orders", 1, nil)
		ask[object](b, "produce?topic=orders", object{"value": []byte(value)})
		assert.Equal(t, []string{value}, values(ask[records.Page](b, "records?topic=orders", nil).Records))
	}
	assert.Equal(t, standing{Access: accessUser, User: "bob", Tenant: "shop"}, ask[standing](bob, "session", nil))
	assert.Equal(t, []topicRow{{"orders", "online", 1, "Read, Write, Alter, AlterConfigs"}},
		ask[console.Page[topicRow]](bob, "topics", nil).Rows)
	bob.fails("records?topic=jobs", nil, http.StatusNotFound, "does not exist")
	admin.await("records?topic=ns.shop.orders", `"size":6`)
	admin.await("queues", `"queue":"jobs","topic":"jobs"`)
	admin.await("queues", `"visible":1`)
	admin.await("acls", `"principal":"User:ANONYMOUS","permission":"Allow","operation":"All","type":"Topic","name":"jobs"`)
	for _, b := range []*browser{alice, bob} {
		b.await("queues", `"total":0`)
		b.fails("acls", nil, http.StatusForbidden, "Describe on the cluster")
		b.fails("quotas", nil, http.StatusForbidden, "DescribeConfigs on the cluster")
	}

	alice.await("topics", `"total":0`)
	alice.fails("create?topic=new", object{}, http.StatusForbidden, "Create")
	r.allow(kadm.NewACLs().Allow("User:alice").AllowHosts("192.0.2.1").Topics("orders").Operations(kadm.OpRead))
	const first = "?partition=0&offset=0&"
	for _, route := range []string{"records?", "record" + first, "download" + first + "field=value&"} {
		alice.origin, alice.peer = "https://localhost:9644", "127.0.0.1:1"
		alice.fails(route+"topic=orders", nil, http.StatusForbidden, "Read on the topic")
		alice.peer = "192.0.2.1:1" // the ACL's host is the browser's, and not the node's
		assert.Equal(t, http.StatusOK, alice.send(route+"topic=orders", nil).Code, route)
	}
	alice.fails("produce?topic=orders", object{}, http.StatusForbidden, "Write on the topic")
	alice.fails("settings?topic=orders", nil, http.StatusForbidden, "DescribeConfigs")
	alice.fails("configure?topic=orders", object{"settings": object{"retention.ms": "1"}}, http.StatusForbidden, "Alter")
	alice.fails("grow?topic=orders", object{"partitions": 2}, http.StatusForbidden, "Alter")
	alice.fails("group?group=g", nil, http.StatusForbidden, "Describe on the group")
	r.allow(kadm.NewACLs().Deny("User:alice").DenyHosts("*").Topics("orders").Operations(kadm.OpRead))
	alice.fails("records?topic=orders", nil, http.StatusForbidden, "Read on the topic")

	_, err := kadm.NewClient(r.client("admin")).AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user"}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 5}},
	}})
	require.NoError(t, err)
	admin.await("quotas", `"user":"(default)","client":"","produce":5,"fetch":null`)

	ask[object](admin, "produce?topic=orders", object{"value": make([]byte, 500_000)})
	_, err = kadm.NewClient(r.client("admin")).AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user"}}, Ops: []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 5}},
	}})
	require.NoError(t, err)
	admin.await("records?topic=orders&from=1", `"throttled":true`)
	overdrawn := ask[records.Page](admin, "records?topic=orders&from=1", nil)
	assert.Empty(t, overdrawn.Records)
	assert.NotNil(t, overdrawn.Next)
}

func TestEveryNodeOfAClusterServesEveryPartition(t *testing.T) {
	shared := t.TempDir()
	var rigs []*rig
	var seed []string
	for i, roles := range []rpc.Roles{rpc.RoleController, rpc.RoleBroker, rpc.RoleBroker} {
		cfg := secured(nodeConfig())
		addr, err := launch.FreeAddr()
		require.NoError(t, err)
		cfg.NodeID, cfg.Roles, cfg.ClusterListen, cfg.Join, cfg.Form = int32(i+1), roles, addr, seed, i == 0
		cfg.FormWait, cfg.Tick = 50*time.Millisecond, 20*time.Millisecond
		rigs = append(rigs, startRig(t, shared, cfg))
		if i == 0 {
			seed = []string{addr}
		}
	}
	rigs[1].loggedIn("admin").create("t", 4, nil)
	for i, r := range rigs {
		r.browser().fails("records?topic=t", nil, http.StatusUnauthorized, "log in")
		b := r.loggedIn("admin")
		b.await("partitions?topic=t", `"leader":2`)
		b.await("partitions?topic=t", `"leader":3`)
		for p := range 4 {
			ask[object](b, "produce?topic=t", object{"partition": p, "value": fmt.Append(nil, i)})
		}
		assert.Len(t, b.readAll("records?topic=t"), 4*(i+1))
	}
}

func TestSessionsAreBoundedAndExpire(t *testing.T) {
	table, now := newSessions(), time.Unix(0, 0)
	table.now = func() time.Time { return now }
	add := func(account console.Account) string {
		now = now.Add(time.Millisecond)
		cookie, err := table.add(account)
		require.NoError(t, err)
		return cookie
	}
	idle, busy := add(console.Account{User: "a"}), add(console.Account{User: "a"})
	token := add(console.Account{User: "b", Lifetime: time.Minute})
	one, releaseOne := table.gatesOf("a")
	other, releaseOther := table.gatesOf("a")
	assert.Same(t, one, other)
	releaseOne()
	releaseOther()
	assert.Empty(t, table.active)
	now = now.Add(time.Minute)
	assert.Nil(t, table.find(token))
	for end := time.Unix(0, 0).Add(sessionLifetime); now.Before(end); {
		require.NotNil(t, table.find(busy))
		now = now.Add(sessionIdle - time.Minute)
		if now.Sub(time.Unix(0, 0)) > 2*sessionIdle {
			assert.Nil(t, table.find(idle))
		}
	}
	assert.Nil(t, table.find(busy))

	first := add(console.Account{User: "a"})
	for range userSessionsMax {
		add(console.Account{User: "a"})
	}
	assert.Nil(t, table.find(first))
	for i := userSessionsMax; i < sessionsMax; i++ {
		add(console.Account{User: fmt.Sprint(i)})
	}
	_, err := table.add(console.Account{User: "late"})
	assert.ErrorContains(t, err, "another node")

	var ends []func()
	for range addressLoginsMax {
		end, err := table.beginLogin("192.0.2.1")
		require.NoError(t, err)
		ends = append(ends, end)
	}
	_, err = table.beginLogin("192.0.2.1")
	assert.ErrorContains(t, err, "too many logins")
	for _, end := range ends {
		end()
	}
	assert.Empty(t, table.byAddress)
}
