package node_test

import (
	"context"
	"crypto/ed25519"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/internal/security/jwtauth"
	"github.com/weirmq/weir/internal/security/tlsnet"
	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
	"github.com/weirmq/weir/objectstore/filestore"
)

const adminPassword = "bootstrap-secret"

// securedNode is a standalone node on loopback with a listener of each security protocol. SSL requires a client
// certificate, and SASL_SSL accepts one.
type securedNode struct {
	t           testing.TB
	ca          *tlstest.CA
	files       tlsnet.Files
	credentials *tlsnet.Credentials
	signer      jose.Signer
	logFile     string
	addrs       map[string]string // by protocol
}

func startSecuredNode(t testing.TB, cfg node.Config) *securedNode {
	s := &securedNode{t: t, ca: tlstest.NewCA(t, "ca"), logFile: filepath.Join(t.TempDir(), "log")}
	log, err := os.Create(s.logFile)
	require.NoError(t, err)
	h, err := oshost.New(oshost.Config{Data: t.TempDir(), Log: slog.NewTextHandler(log, nil)})
	require.NoError(t, err)
	t.Cleanup(func() { h.Close(nil); h.Wait(); assert.NoError(t, log.Close()) })
	volume, err := h.Disk().Volume(nil, "store")
	require.NoError(t, err)
	cfg.Store, err = filestore.New(h, volume, "objects", "the test's store")
	require.NoError(t, err)
	s.files = s.ca.Issue("server")
	s.credentials, err = tlsnet.Load(s.files, h.Log())
	require.NoError(t, err)
	withTLS := func(auth tls.ClientAuthType) tlsnet.Network {
		return tlsnet.Network{Host: h, Server: tlsnet.ListenerConfig{TLS: s.credentials.ServerConfig(auth)}}
	}
	all := []broker.Mechanism{broker.Plain, broker.ScramSHA256, broker.ScramSHA512, broker.OAuthBearer}
	cfg.Listen = "127.0.0.1:0"
	for _, security := range []broker.Security{
		{TLS: withTLS(tls.RequireAndVerifyClientCert)},
		{Mechanisms: all},
		{TLS: withTLS(tls.VerifyClientCertIfGiven), Mechanisms: all},
	} {
		cfg.Listeners.More = append(cfg.Listeners.More, broker.Listener{Listen: "127.0.0.1:0", Security: security})
	}
	cfg.Listeners.SASL.BootstrapUser, cfg.Listeners.SASL.BootstrapPassword = "admin", adminPassword
	cfg.Listeners.SASL.Tokens = s.newTokenIssuer(h.Log())
	n, err := node.Start(h.Root(), h, cfg)
	require.NoError(t, err)
	s.discoverListeners(n.Advertised())
	return s
}

func (s *securedNode) newTokenIssuer(log *slog.Logger) broker.TokenVerifier {
	public, private, err := ed25519.GenerateKey(nil)
	require.NoError(s.t, err)
	s.signer, err = jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: private}, nil)
	require.NoError(s.t, err)
	keys, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: public}}})
	require.NoError(s.t, err)
	file := filepath.Join(s.t.TempDir(), "jwks.json")
	require.NoError(s.t, os.WriteFile(file, keys, 0o600))
	verifier, err := jwtauth.New(jwtauth.Config{JWKS: file, Issuer: "idp", Audiences: []string{"weir"}}, log)
	require.NoError(s.t, err)
	return verifier
}

func (s *securedNode) discoverListeners(first string) {
	s.addrs = map[string]string{"PLAINTEXT": first}
	configs, err := kadm.NewClient(s.client("PLAINTEXT", nil)).DescribeBrokerConfigs(s.t.Context(), 1)
	require.NoError(s.t, err)
	for _, c := range configs[0].Configs {
		if c.Key == "advertised.listeners" {
			for listener := range strings.SplitSeq(c.MaybeValue(), ",") {
				name, addr, _ := strings.Cut(listener, "://")
				s.addrs[name] = addr
			}
		}
	}
	require.Len(s.t, s.addrs, 4)
}

func (s *securedNode) token(user string, lifetime time.Duration) string {
	token, err := jwt.Signed(s.signer).Claims(jwt.Claims{
		Issuer: "idp", Audience: jwt.Audience{"weir"}, Subject: user, Expiry: jwt.NewNumericDate(time.Now().Add(lifetime)),
	}).Serialize()
	require.NoError(s.t, err)
	return token
}

// clientTLS trusts the node's CA. Unlike tlsnet.Load, it presents even an expired certificate.
func (s *securedNode) clientTLS(files tlsnet.Files) *tls.Config {
	trust, err := tlsnet.Load(tlsnet.Files{CA: s.ca.File}, nil)
	require.NoError(s.t, err)
	cfg := trust.ClientConfig()
	if files.Cert != "" {
		pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
		require.NoError(s.t, err)
		cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	}
	return cfg
}

// client returns a client of a listener. With TLS it presents a certificate for CN=app.
func (s *securedNode) client(protocol string, mechanism sasl.Mechanism, more ...kgo.Opt) *kgo.Client {
	opts := []kgo.Opt{kgo.SeedBrokers(s.addrs[protocol]), kgo.AllowAutoTopicCreation(), kgo.ProducerLinger(0),
		kgo.MetadataMinAge(10 * time.Millisecond), kgo.DisableClientMetrics()}
	if strings.HasSuffix(protocol, "SSL") {
		opts = append(opts, kgo.DialTLSConfig(s.clientTLS(s.ca.Issue("app"))))
	}
	if mechanism != nil {
		opts = append(opts, kgo.SASL(mechanism))
	}
	cl, err := kgo.NewClient(append(opts, more...)...)
	require.NoError(s.t, err)
	s.t.Cleanup(cl.Close)
	return cl
}

func (s *securedNode) log() string {
	data, err := os.ReadFile(s.logFile)
	require.NoError(s.t, err)
	return string(data)
}

func setPassword(t *testing.T, cl *kgo.Client, user, password string) {
	for _, m := range []kadm.ScramMechanism{kadm.ScramSha256, kadm.ScramSha512} {
		altered, err := kadm.NewClient(cl).AlterUserSCRAMs(t.Context(), nil,
			[]kadm.UpsertSCRAM{{User: user, Mechanism: m, Iterations: 4096, Password: password}})
		require.NoError(t, err)
		require.NoError(t, altered.Error())
	}
}

func TestEverySecurityProtocolAndMechanism(t *testing.T) {
	s := startSecuredNode(t, realConfig(1, "", nil))
	const password = "p=a,ss wörd"
	setPassword(t, s.client("SASL_SSL", scram.Auth{User: "admin", Pass: adminPassword}.AsSha512Mechanism()),
		"alice", password)
	check := func(protocol string, mechanism sasl.Mechanism, principal string) {
		topic := protocol
		if mechanism != nil {
			topic += "." + mechanism.Name()
		}
		t.Run(topic, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			cl := s.client(protocol, mechanism, kgo.ConsumeTopics(topic), kgo.ConsumerGroup(topic))
			value := []byte(strings.Repeat(topic, 3000))
			require.NoError(t, cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: value}).FirstErr())
			fetches := cl.PollRecords(ctx, 1)
			require.NoError(t, fetches.Err())
			require.Equal(t, value, fetches.Records()[0].Value)
			setPassword(t, cl, topic, "unused") // logs the principal
			require.Contains(t, s.log(), fmt.Sprintf(`name=%s detail="set SCRAM-SHA-512" principal=%s `, topic, principal))
		})
	}
	check("PLAINTEXT", nil, "User:ANONYMOUS")
	check("SSL", nil, `"User:CN=app"`)
	token := s.token("carol", time.Hour)
	for _, protocol := range []string{"SASL_PLAINTEXT", "SASL_SSL"} {
		check(protocol, plain.Auth{User: "alice", Pass: password}.AsMechanism(), "User:alice")
		check(protocol, scram.Auth{User: "alice", Pass: password}.AsSha256Mechanism(), "User:alice")
		check(protocol, scram.Auth{User: "alice", Pass: password}.AsSha512Mechanism(), "User:alice")
		check(protocol, oauth.Auth{Token: token}.AsMechanism(), "User:carol")
	}
	for _, secret := range []string{password, adminPassword, token} {
		require.NotContains(t, s.log(), secret)
	}
}

// dials counts the connections that a client opens.
type dials struct{ atomic.Int32 }

func (d *dials) OnBrokerConnect(kgo.BrokerMetadata, time.Duration, net.Conn, error) { d.Add(1) }

func TestClientReauthenticatesOnItsConnection(t *testing.T) {
	cfg := realConfig(1, "", nil)
	cfg.Listeners.SASL.MaxSession = 1500 * time.Millisecond
	s := startSecuredNode(t, cfg)
	var connections dials
	var logins atomic.Int32
	cl := s.client("SASL_SSL", oauth.Oauth(func(context.Context) (oauth.Auth, error) {
		logins.Add(1)
		return oauth.Auth{Token: s.token("carol", time.Hour)}, nil
	}), kgo.DefaultProduceTopic("renewed"), kgo.WithHooks(&connections))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for offset := int64(0); logins.Load() <= connections.Load()+1; offset++ { // one dial may not be counted yet
		record, err := cl.ProduceSync(ctx, kgo.StringRecord("value")).First()
		require.NoError(t, err)
		require.Equal(t, offset, record.Offset)
	}
}

// disconnections counts the connections that a client loses.
type disconnections struct{ atomic.Int32 }

func (d *disconnections) OnBrokerWrite(_ kgo.BrokerMetadata, _ int16, _ int, _, _ time.Duration, err error) {
	if err != nil {
		d.Add(1)
	}
}

func (d *disconnections) OnBrokerRead(b kgo.BrokerMetadata, key int16, n int, wait, took time.Duration, err error) {
	d.OnBrokerWrite(b, key, n, wait, took, err)
}

// keepProducing produces until the returned function is called, which checks that no request failed.
func keepProducing(t *testing.T, s *securedNode) (stop func()) {
	var lost disconnections
	var stopped atomic.Bool
	mechanism := scram.Auth{User: "admin", Pass: adminPassword}.AsSha256Mechanism()
	cl := s.client("SASL_SSL", mechanism, kgo.DefaultProduceTopic("steady"), kgo.WithHooks(&lost))
	require.NoError(t, cl.ProduceSync(t.Context(), kgo.StringRecord("first")).FirstErr())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for offset := int64(1); !stopped.Load(); offset++ {
			record, err := cl.ProduceSync(t.Context(), kgo.StringRecord("next")).First()
			if !assert.NoError(t, err) || !assert.Equal(t, offset, record.Offset) {
				return
			}
		}
	}()
	return func() {
		stopped.Store(true)
		<-done
		assert.Zero(t, lost.Load())
	}
}

func TestRejectedClientsAndCertificateReloadDisturbNoProducer(t *testing.T) {
	s := startSecuredNode(t, realConfig(1, "", nil))
	defer keepProducing(t, s)()

	const invalid, wrong = "invalid user name or password", "wrong-secret"
	presenting := func(files tlsnet.Files) kgo.Opt { return kgo.DialTLSConfig(s.clientTLS(files)) }
	for _, c := range []struct {
		client       *kgo.Client
		told, logged string
	}{
		{s.client("SASL_SSL", plain.Auth{User: "admin", Pass: wrong}.AsMechanism()), invalid, "wrong password"},
		{s.client("SASL_SSL", scram.Auth{User: "admin", Pass: wrong}.AsSha512Mechanism()), invalid, "wrong password"},
		{s.client("SASL_SSL", scram.Auth{User: wrong, Pass: "x"}.AsSha256Mechanism()), invalid, "unknown user"},
		{s.client("SASL_SSL", oauth.Auth{Token: s.token("bob", -time.Minute)}.AsMechanism()), "expired", "invalid token"},
		{s.client("SASL_SSL", nil), "", "before SASL authentication"}, // a certificate does not replace SASL
		{s.client("SSL", nil, presenting(s.ca.Issue("old", tlstest.Expired))), "expired certificate", "is expired"},
		{s.client("SSL", nil, presenting(tlstest.NewCA(t, "other").Issue("app"))), "unknown certificate", "unknown CA"},
		{s.client("SSL", nil, presenting(tlsnet.Files{})), "certificate required", "sent no certificate"},
		{s.client("PLAINTEXT", nil, kgo.SeedBrokers(s.addrs["SSL"])), "tls", "plaintext to a TLS port"},
		{s.client("SSL", nil, kgo.SeedBrokers(s.addrs["PLAINTEXT"])), "", "TLS handshake on listener PLAINTEXT"},
	} {
		_, err := c.client.SeedBrokers()[0].Request(t.Context(), kmsg.NewPtrMetadataRequest())
		assert.ErrorContains(t, err, c.told)
		require.Eventually(t, func() bool { return strings.Contains(s.log(), c.logged) }, time.Minute, time.Millisecond,
			c.logged)
	}
	require.NotContains(t, s.log(), wrong)

	renewed := s.ca.Issue("renewed")
	require.NoError(t, os.Rename(renewed.Cert, s.files.Cert))
	require.NoError(t, os.Rename(renewed.Key, s.files.Key))
	require.Eventually(t, func() bool {
		conn, err := tls.Dial("tcp", s.addrs["SASL_SSL"], s.clientTLS(tlsnet.Files{}))
		if !assert.NoError(t, err) {
			return true
		}
		defer func() { _ = conn.Close() }()
		return conn.ConnectionState().PeerCertificates[0].Subject.CommonName == "renewed"
	}, time.Minute, 50*time.Millisecond)
}
