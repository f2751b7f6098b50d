package workload

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/broker/tenant"
	"github.com/weirmq/weir/sim/check"
)

const (
	plaintextPort = "9092"
	// saslPort is also where the reference model logs in, because a broker has one listener of each kind.
	saslPort = "19092"

	tenantPassword  = "test-password-1"
	scramIterations = 4096 // the least that a broker accepts

	codeAuthenticationFailed = 58
)

// serveTenants adds the listener that tenants log in at. Clients that do not log in are super users.
func serveTenants(cfg *node.Config) {
	cfg.Listeners.More = []broker.Listener{{
		Listen: ":" + saslPort, AdvertiseHost: machineOf(cfg.Listen),
		Security: broker.Security{Mechanisms: []broker.Mechanism{broker.Plain}},
	}}
	cfg.Authorization = broker.Authorization{Enabled: true, SuperUsers: "User:ANONYMOUS"}
}

// user returns the tenant's only user.
func (t *tenantState) user() string { return "user-of-" + t.name }

// create tries once to create the tenant with its user.
func (k *tenantClient) create() error {
	if err := k.learnVersions(); err != nil {
		return err
	}
	k.alterTenant(tenant.ActionKey, string(tenant.Create)) // an earlier attempt may have done it
	if !k.alterTenant(tenant.Partitions.Key(), strconv.Itoa(tenantPartitions)) ||
		!k.alterTenant(tenant.UserKeyPrefix+k.self.user(), string(tenant.FullAccess)) {
		return fmt.Errorf("tenant %s was not created", k.self.name)
	}
	// The password comes last, so a broker that accepts it knows the tenant with its limit.
	return k.storePassword()
}

func (k *tenantClient) alterTenant(key, value string) bool {
	resp, err := k.a.wire.do(k.sc, &kmsg.IncrementalAlterConfigsRequest{
		Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
			ResourceType: tenant.ResourceType, ResourceName: k.self.name,
			Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
		}},
	})
	return err == nil && resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode == 0
}

func (k *tenantClient) storePassword() error {
	salt := []byte("salt")
	salted, err := pbkdf2.Key(sha256.New, tenantPassword, salt, scramIterations, sha256.Size)
	if err != nil {
		return err
	}
	resp, err := k.a.wire.do(k.sc, &kmsg.AlterUserSCRAMCredentialsRequest{
		Upsertions: []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{
			Name: k.self.user(), Mechanism: 1, Iterations: scramIterations, Salt: salt, SaltedPassword: salted,
		}},
	})
	if err != nil {
		return err
	}
	if resp.(*kmsg.AlterUserSCRAMCredentialsResponse).Results[0].ErrorCode != 0 {
		return errors.New("the password was not stored")
	}
	return nil
}

func (k *tenantClient) learnVersions() error {
	resp, err := k.a.wire.do(k.sc, &kmsg.ApiVersionsRequest{})
	if err != nil {
		return err
	}
	for _, api := range resp.(*kmsg.ApiVersionsResponse).ApiKeys {
		k.versions[api.ApiKey] = api
	}
	return nil
}

// anyVersion gives req one of the served versions, but none below least.
func (k *tenantClient) anyVersion(req kmsg.Request, least int16) kmsg.Request {
	served := k.versions[req.Key()]
	least = max(least, served.MinVersion)
	req.SetVersion(least + int16(k.rng.IntN(int(served.MaxVersion-least)+1)))
	return req
}

// brokerFor returns the machine that the operator takes for a leader or a coordinator.
func (k *tenantClient) brokerFor(to destination) string {
	return k.a.wire.zone.machineAt(k.a.wire.whereTo(k.sc, &routedRequest{destination: to}))
}

// anyBroker returns the machine of one of the brokers that the operator knows of.
func (k *tenantClient) anyBroker() string {
	p := check.Partition{Topic: topicName, Index: k.rng.Int32N(k.c.settings.Partitions)}
	return k.brokerFor(destination{partition: p})
}

// tenantConn is a connection that has logged in. It lasts for one operation, so that logins are frequent.
type tenantConn struct {
	*wireClient
	machine string
}

// askAsTenant sends a request to the broker on a machine. It returns nil without a response.
func askAsTenant[R kmsg.Response](k *tenantClient, machine string, req kmsg.Request) (resp R) {
	conn := k.connTo(machine)
	if conn == nil {
		return resp
	}
	answer, err := conn.do(k.sc, req)
	if err != nil {
		k.forget(machine)
	}
	resp, _ = answer.(R)
	return resp
}

// connTo returns a connection that has logged in, or nil.
func (k *tenantClient) connTo(machine string) *wireClient {
	for _, c := range k.conns {
		// One that has failed would dial again by itself, and so lose its login.
		if c.machine == machine && c.line.conn != nil {
			return c.wireClient
		}
	}
	conn := k.logIn(machine)
	if conn != nil {
		k.conns = append(k.conns, tenantConn{conn, machine})
	}
	return conn
}

func (k *tenantClient) hangUp() {
	for _, c := range k.conns {
		c.drop()
	}
}

// logIn returns a new connection of the tenant's user, or nil.
func (k *tenantClient) logIn(machine string) *wireClient {
	addr, known := k.self.routes[k.routeTo(machine)]
	if !known {
		addr = machine + ":" + saslPort
	}
	conn := new(k.a.wire.to(addr))
	if !k.authenticate(conn) || !k.learnRoutes(conn) {
		conn.drop()
		k.forget(machine)
		return nil
	}
	if machineOf(addr) != machine {
		k.c.exercised.Add(WorkTunneledLogins, 1)
	}
	return conn
}

func (k *tenantClient) authenticate(conn *wireClient) bool {
	_, err := conn.do(k.sc, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: "PLAIN"})
	if err != nil {
		return false
	}
	message := "\x00" + k.self.user() + "\x00" + tenantPassword
	resp, err := conn.do(k.sc, &kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte(message)})
	if err != nil {
		return false
	}
	code := resp.(*kmsg.SASLAuthenticateResponse).ErrorCode
	// A broker refuses the password while it lags behind the one that has stored it.
	if code != 0 && code != codeAuthenticationFailed {
		k.c.fail(oracleAnswer, "the login of %s at %s got the error code %d", k.self.user(), conn.addr, code)
	}
	return code == 0
}

// saslRoute names the address at which the clients of a zone reach the SASL listener of a machine.
type saslRoute struct{ zone, machine string }

func (k *tenantClient) routeTo(machine string) saslRoute {
	if k.a.wire.zone == nil {
		return saslRoute{machine: machine}
	}
	return saslRoute{k.a.wire.zone.zone, machine}
}

// learnRoutes asks for the addresses of the SASL listener, which only a client that has logged in is told. It reports
// whether the connection is still open.
func (k *tenantClient) learnRoutes(conn *wireClient) bool {
	view := k.a.wire.zone
	if view == nil || !k.c.settings.Cluster.Routing.SASL {
		return true
	}
	resp, err := conn.do(k.sc, &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{}})
	if err != nil {
		return false
	}
	for _, b := range resp.(*kmsg.MetadataResponse).Brokers {
		if b.NodeID < fallbackIDBase {
			k.self.routes[k.routeTo(view.machine(b.NodeID))] = hostPort(b.Host, b.Port)
		}
	}
	return true
}

// forget makes the client look for a broker again, and connect to it directly.
func (k *tenantClient) forget(machine string) {
	k.a.wire.guide.lost(machine + ":" + plaintextPort)
	delete(k.self.routes, k.routeTo(machine))
}
