package workload

import (
	"bytes"
	"crypto/hmac"
	"crypto/pbkdf2"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"hash"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/sim/check"
)

const (
	codeAuthenticationFailed = 58
	// A password's iteration count is iterationsBase plus its number, so a described credential shows its password.
	// Password 1 has the least count that a broker accepts.
	iterationsBase = 4095
	stablePassword = 1
	passwordPrefix = "test-password-"
)

// scramMechanisms is in the order of the protocol's numbers, which start at 1.
var scramMechanisms = []string{check.ScramSHA256, check.ScramSHA512}

// brokerConn is a connection to one broker. Unlike a wireClient it is never dialed again, which would lose its login.
type brokerConn struct {
	wire   wireClient
	broker string
	number int
	login  check.Login // the last accepted one; zero on the plaintext listener
}

// connKey names a connection that a client keeps. user is empty on the plaintext listener.
type connKey struct {
	client       int32
	broker, user string
}

func (c *brokerConn) open() bool { return c != nil && c.wire.line.conn != nil }

// brokerFor returns the broker that the client takes for a leader or coordinator.
func (k *accessClient) brokerFor(to destination) string {
	return k.a.wire.zone.machineAt(k.a.wire.whereTo(k.sc, &routedRequest{destination: to}))
}

// anyBroker prefers the live brokers that the client knows of.
func (k *accessClient) anyBroker() string {
	g := k.a.wire.guide
	if g == nil {
		return machineOf(k.a.wire.addr)
	}
	if g.stale || len(g.nodes) == 0 {
		k.a.wire.refresh(k.sc)
	}
	if addr := g.nodes[1+k.rng.Int32N(int32(len(g.first))+1)]; addr != "" {
		return k.a.wire.zone.machineAt(addr)
	}
	return k.brokerFor(destination{partition: check.Partition{Topic: pick(k.rng, guardedName, meteredName, topicName)}})
}

// dial returns a new connection, or nil.
func (k *accessClient) dial(broker, port string) *brokerConn {
	c := &brokerConn{broker: broker, number: len(k.dialedConns), wire: k.a.wire.to(listenerAddress(k, broker, port))}
	c.wire.hopeless = new(k.a.wire.guide != nil) // a cluster has other brokers
	k.dialedConns = append(k.dialedConns, c)
	sc, cancel := k.sc.Child(k.a.h.Now() + requestTimeout/2)
	defer cancel()
	if c.wire.connect(sc, nil) != nil {
		forgetAddress(k, c)
		return nil
	}
	return c
}

// send sends a request and returns the function that waits for its response, which is nil if there is none.
func (k *accessClient) send(c *brokerConn, req kmsg.Request) func() (kmsg.Response, check.Visit) {
	visit := check.Visit{Broker: c.broker, Call: k.stamp(k.a.now())}
	sent := c.open() && c.wire.write(req) == nil
	return func() (resp kmsg.Response, _ check.Visit) {
		if sent {
			resp, _ = c.wire.receive(k.sc, req)
		}
		visit.Return = k.stamp(k.a.now())
		if resp == nil {
			forgetAddress(k, c)
		} else if req.Key() != int16(kmsg.SASLHandshake) && req.Key() != int16(kmsg.SASLAuthenticate) {
			k.requireUnexpired(c, visit)
		}
		return resp, visit
	}
}

func (k *accessClient) exchange(c *brokerConn, req kmsg.Request) (kmsg.Response, check.Visit) {
	return k.send(c, req)()
}

func (k *accessClient) requireUnexpired(c *brokerConn, served check.Visit) {
	age := served.Call - c.login.Return
	if c.login.Accepted && k.flags.maxSession > 0 && age > int64(k.flags.maxSession) && !k.faultyClocks() {
		k.c.fail(oracleAnswer, "%s served %s %d ns after its login, in an expired session", c.broker, c.login.User, age)
	}
}

// conn returns the client's open connection as a user, or nil. With user "" it is a super user's plaintext connection.
func (k *accessClient) conn(broker, user string) *brokerConn {
	key := connKey{k.a.id, broker, user}
	c := k.conns[key]
	switch {
	case !c.open() && user == "":
		c = k.dial(broker, plaintextPort)
	case !c.open():
		c = k.dial(broker, saslPort)
		if c != nil {
			k.login(c, k.likelyLogin(user))
			learnSASLRoutes(k, c)
		}
	case user != "" && k.flags.maxSession > 0 && k.a.now()-c.login.Call > int64(k.flags.maxSession*3/4) && !k.oneIn(3):
		k.login(c, c.login) // otherwise the session may expire
	}
	k.conns[key] = c
	if !c.open() {
		return nil
	}
	return c
}

// connAsRole is conn for the user that fits the client's role.
func (k *accessClient) connAsRole(broker string) *brokerConn {
	if k.a.role == RoleRestricted {
		return k.conn(broker, pick(k.rng, restrictedUsers...))
	}
	return k.conn(broker, "")
}

func credentialKey(user, mechanism string) check.AccessKey {
	return check.AccessKey{Table: check.Users, User: user, Name: mechanism}
}

// likelyLogin returns a login with the password that was set last.
func (k *accessClient) likelyLogin(user string) check.Login {
	l := check.Login{User: user, Mechanism: pick(k.rng, scramMechanisms...), Password: check.BootstrapPassword}
	for _, m := range []string{l.Mechanism, check.ScramSHA256, check.ScramSHA512} {
		if password := k.passwords[credentialKey(user, m)]; password > 0 {
			l.Mechanism, l.Password = m, int(password)
			break
		}
	}
	return l
}

// tryLogin logs in with any mechanism and password, perhaps on a connection that has done so before.
func (k *accessClient) tryLogin() {
	broker, l := k.anyBroker(), k.likelyLogin(pick(k.rng, "alice", "alice", bootstrapUser, bootstrapUser, "nobody"))
	if k.oneIn(2) {
		l.Mechanism = pick(k.rng, check.Plain, check.Plain, check.ScramSHA256, check.ScramSHA512)
	}
	if k.oneIn(2) {
		l.Password = 1 + k.rng.IntN(check.BootstrapPassword)
	}
	c := k.conns[connKey{k.a.id, broker, pick(k.rng, restrictedUsers...)}]
	if c.open() && c.login.Mechanism == l.Mechanism && k.oneIn(3) {
		k.login(c, l)
		return
	}
	c = k.dial(broker, saslPort)
	if c == nil {
		return
	}
	defer c.wire.drop()
	if k.oneIn(8) || !k.authenticate(c, l) {
		if resp, _ := k.exchange(c, emptyMetadataRequest()); resp != nil {
			k.c.fail(oracleAnswer, "%s served a request on a connection without a login", broker)
		}
	}
}

func emptyMetadataRequest() kmsg.Request {
	return &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{}}
}

// login closes the connection unless the broker accepts l.
func (k *accessClient) login(c *brokerConn, l check.Login) {
	if !k.authenticate(c, l) {
		c.wire.drop()
	}
}

// authenticate records the broker's decision, if it makes one, and reports whether it accepted l.
func (k *accessClient) authenticate(c *brokerConn, l check.Login) bool {
	x := &saslExchange{accessClient: k, conn: c, raw: k.oneIn(8) && !c.login.Accepted}
	handshake := &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: l.Mechanism}
	if x.raw {
		handshake.Version = 0
	}
	resp, visit := k.exchange(c, handshake)
	if resp == nil || !k.expect(resp, resp.(*kmsg.SASLHandshakeResponse).ErrorCode) {
		return false
	}
	if l.Mechanism == check.Plain {
		_, l.Accepted = x.step("\x00" + l.User + "\x00" + passwordText(l.Password))
	} else {
		l.Accepted = x.scram(&l)
	}
	l.Visit, l.Return = visit, k.stamp(k.a.now())
	switch changesUser := c.login.Accepted && c.login.User != l.User; {
	case changesUser && l.Accepted:
		k.c.fail(oracleAnswer, "%s let %s authenticate again as %s", c.broker, c.login.User, l.User)
	case !changesUser && (l.Accepted || x.refused):
		k.history.Logins = append(k.history.Logins, l)
	}
	if l.Accepted {
		c.login = l
	}
	return l.Accepted
}

// expect reports whether code is 0. It fails the run if it is not that or one of the allowed codes.
func (k *accessClient) expect(resp kmsg.Response, code int16, allowed ...int16) bool {
	if code != 0 && !slices.Contains(allowed, code) {
		k.c.fail(oracleAnswer, "%s of client %d: unexpected error code %d", kmsg.NameForKey(resp.Key()), k.a.id, code)
	}
	return code == 0
}

// saslExchange carries the messages of one login.
type saslExchange struct {
	*accessClient
	conn    *brokerConn
	raw     bool // after SaslHandshake v0, messages have no header and a refusal has no response
	refused bool
	lasts   int64 // the session lifetime in the last response, in milliseconds
}

func (x *saslExchange) step(message string) (reply string, ok bool) {
	if x.raw {
		return x.rawStep(message)
	}
	r, _ := x.exchange(x.conn, &kmsg.SASLAuthenticateRequest{Version: 2, SASLAuthBytes: []byte(message)})
	resp, answered := r.(*kmsg.SASLAuthenticateResponse)
	if !answered {
		return "", false
	}
	x.refused, x.lasts = !x.expect(resp, resp.ErrorCode, codeAuthenticationFailed), resp.SessionLifetimeMillis
	return string(resp.SASLAuthBytes), !x.refused
}

func (x *saslExchange) rawStep(message string) (reply string, ok bool) {
	conn, size := x.conn.wire.line.conn, make([]byte, 4)
	_, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...))
	if err == nil {
		_, err = io.ReadFull(conn, size)
	}
	body := make([]byte, binary.BigEndian.Uint16(size[2:]))
	if err == nil {
		_, err = io.ReadFull(conn, body)
	}
	if err != nil {
		x.conn.wire.drop() // after a timeout, the reply could pass for the response to the next request
	}
	return string(body), err == nil
}

// scram is the client of RFC 5802. It proves the salted password that an administrator stores for l.Password, whatever
// salt the broker names, so a wrong password costs no key derivation.
func (x *saslExchange) scram(l *check.Login) bool {
	first := "n=" + l.User + ",r=nonce" + strconv.Itoa(x.conn.number)
	challenge, ok := x.step("n,," + first)
	if !ok {
		return false
	}
	nonce, factors, _ := strings.Cut(challenge, ",")
	encode, newHash := base64.StdEncoding.EncodeToString, hashOf(l.Mechanism)
	mac := func(key []byte, text string) []byte {
		m := hmac.New(newHash, key)
		m.Write([]byte(text))
		return m.Sum(nil)
	}
	salted, want := x.saltedFor(l, factors)
	final := "c=biws," + nonce
	signed := first + "," + challenge + "," + final
	proof, storedKey := mac(salted, "Client Key"), newHash()
	storedKey.Write(proof)
	for i, b := range mac(storedKey.Sum(nil), signed) {
		proof[i] ^= b
	}
	verifier, ok := x.step(final + ",p=" + encode(proof))
	lasts := x.raw || x.lasts == x.flags.maxSession.Milliseconds()
	if ok && (factors != want || verifier != "v="+encode(mac(mac(salted, "Server Key"), signed)) || !lasts) {
		x.c.fail(oracleAnswer, "%s accepted %+v with %q instead of %q, the verifier %q and a session of %d ms",
			x.conn.broker, *l, factors, want, verifier, x.lasts)
	}
	return ok
}

// saltedFor returns the salted password of a login, and the salt and iteration count that go with it.
func (x *saslExchange) saltedFor(l *check.Login, offered string) (salted []byte, factors string) {
	salt, iterations := saltOf(l.Password), iterationsBase+l.Password
	if l.Password != check.BootstrapPassword {
		return x.storedPassword(l.Mechanism, l.Password),
			fmt.Sprintf("s=%s,i=%d", base64.StdEncoding.EncodeToString(salt), iterations)
	}
	encoded, _, _ := strings.Cut(strings.TrimPrefix(offered, "s="), ",")
	salt, _ = base64.StdEncoding.DecodeString(encoded) // the brokers choose it; a malformed one fails the login
	if l.User != x.flags.bootstrap || bytes.HasPrefix(salt, []byte("salt-")) {
		return make([]byte, hashOf(l.Mechanism)().Size()), ""
	}
	salted = x.saltPassword(l.Mechanism, l.Password, salt, iterationsBase+1)
	return salted, fmt.Sprintf("s=%s,i=%d", encoded, iterationsBase+1)
}

func passwordText(password int) string { return passwordPrefix + strconv.Itoa(password) }

func saltOf(password int) []byte { return []byte("salt-" + strconv.Itoa(password)) }

func hashOf(mechanism string) func() hash.Hash {
	if mechanism == check.ScramSHA512 {
		return sha512.New
	}
	return sha256.New
}

// saltPassword caches its results, because each takes milliseconds to derive.
func (r *accessRun) saltPassword(mechanism string, password int, salt []byte, iterations int) []byte {
	key := mechanism + string(salt) // each password has its own salt
	if r.salted[key] == nil {
		salted, err := pbkdf2.Key(hashOf(mechanism), passwordText(password), salt, iterations, hashOf(mechanism)().Size())
		if err != nil {
			r.c.w.Fail(fmt.Errorf("derive a key: %w", err))
		}
		r.salted[key] = salted
	}
	return r.salted[key]
}

func (r *accessRun) storedPassword(mechanism string, password int) []byte {
	return r.saltPassword(mechanism, password, saltOf(password), iterationsBase+password)
}
