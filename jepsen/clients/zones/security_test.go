//go:build integration && kafka

package zones

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
)

const (
	password       = "a-test-password"
	roundTripValue = 900_000
	roundTripBytes = 2 * partitions * roundTripValue
)

// roundTrip writes one record to each partition of an empty topic, and reads them back in a group of the topic's name.
func (c *cluster) roundTrip(topic, id string, opts ...kgo.Opt) *kgo.Client {
	ctx, cancel := context.WithTimeout(c.t.Context(), patience)
	defer cancel()
	client := c.client(id, append(opts,
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic))...)
	value := id + strings.Repeat("x", roundTripValue-len(id))
	for p := range int32(partitions) {
		check(c.t, client.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: p, Value: []byte(value)}).FirstErr())
	}
	for seen := map[int32]bool{}; len(seen) < partitions; {
		fetches := client.PollFetches(ctx)
		check(c.t, fetches.Err())
		for r := range fetches.RecordsAll() {
			if string(r.Value) != value || r.Offset != 0 {
				c.t.Fatalf("%s read %.30q at offset %d", id, r.Value, r.Offset)
			}
			seen[r.Partition] = true
		}
	}
	check(c.t, client.CommitUncommittedOffsets(ctx))
	return client
}

func (c *cluster) routedRoundTrip(topic, id string, opts ...kgo.Opt) (client *kgo.Client) {
	m := c.during(func() { client = c.roundTrip(topic, id, opts...) })
	check(c.t, m.checkLocal(c.t, roundTripBytes))
	return client
}

// requireDenied takes a client that may describe the topic, so that each leader has to refuse by itself.
func (c *cluster) requireDenied(topic string, opts ...kgo.Opt) {
	for p := range int32(partitions) {
		client := c.client("zone=a",
			append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableIdempotentWrite())...)
		err := client.ProduceSync(c.t.Context(), &kgo.Record{Topic: topic, Partition: p}).FirstErr()
		if !errors.Is(err, kerr.TopicAuthorizationFailed) {
			c.t.Errorf("a write to partition %d without an ACL: %v", p, err)
		}
	}
}

func (c *cluster) grant(flags string) {
	c.weir("", "acl create --principal writer --operation read,write --topic orders"+flags)
	c.weir("", "acl create --principal writer --operation read --group orders"+flags)
	c.weir("", "acl create --principal reader --operation read --topic orders"+flags)
}

func startSecured(t *testing.T, ca *tlstest.CA, set settings) (*cluster, *x509.CertPool) {
	set["acls"], set["acl-super-users"] = "true", "User:admin"
	return startCluster(t, len(zones), routed(encrypted(ca, set))), rootsOf(t, ca)
}

// encrypted adds TLS for clients and between nodes.
func encrypted(ca *tlstest.CA, set settings) settings {
	node := ca.Issue("node")
	set["tls-cert"], set["tls-key"] = node.Cert, node.Key
	set["cluster-tls-cert"], set["cluster-tls-key"], set["cluster-tls-ca"] = node.Cert, node.Key, ca.File
	return set
}

func rootsOf(t testing.TB, ca *tlstest.CA) *x509.CertPool {
	pem, err := os.ReadFile(ca.File)
	check(t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	return roots
}

func TestLoginsACLsAndTenantsThroughTunnels(t *testing.T) {
	ca, file := tlstest.NewCA(t, "ca"), filepath.Join(t.TempDir(), "password")
	check(t, os.WriteFile(file, []byte(password), 0o600))
	c, roots := startSecured(t, ca, settings{
		"sasl-mechanisms": "SCRAM-SHA-256", "sasl-bootstrap-user": "admin", "sasl-bootstrap-password-file": file,
	})
	as := func(user string) []kgo.Opt {
		return []kgo.Opt{
			kgo.DialTLSConfig(&tls.Config{RootCAs: roots}), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha256Mechanism()),
		}
	}
	flags := fmt.Sprintf(" -b %s --tls-ca %s --user admin --password-file %s --sasl-mechanism SCRAM-SHA-256",
		c.Bootstrap()[0], ca.File, file)
	tenants := []string{"red", "blue"}
	for _, name := range tenants {
		c.weir("", "tenant create "+name+flags)
		c.weir("", "tenant add-user "+name+" "+name+flags)
	}
	for _, name := range append(tenants, "writer", "reader") {
		c.weir(password, "user set "+name+flags)
	}
	c.grant(flags)
	admin := c.client("zone=a", as("admin")...)
	c.awaitRoutes(admin, "a")
	c.createTopic(admin, "orders")
	c.requireDenied("orders", as("reader")...)
	c.routedRoundTrip("orders", "writer,zone=a", as("writer")...)
	for _, name := range tenants {
		c.createTopic(c.client("zone=a", as(name)...), "orders")
		c.routedRoundTrip("orders", name+",zone=a", as(name)...)
	}

	metadata, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), admin)
	check(t, err)
	for _, b := range metadata.Brokers {
		stranger, err := newFranz(endpoint{servers: []string{fmt.Sprint(b.Host, ":", b.Port)}}, as("nobody")...)
		check(t, err)
		if err := stranger.Ping(t.Context()); !errors.Is(err, kerr.SaslAuthenticationFailed) {
			t.Errorf("an unknown user at broker %d: %v", b.NodeID, err)
		}
		stranger.Close()
	}
}

func TestCertificatesNameTheUserThroughTunnels(t *testing.T) {
	ca := tlstest.NewCA(t, "ca")
	c, roots := startSecured(t, ca, settings{"tls-client-ca": ca.File, "tls-client-name": "cn"})
	as := func(user string) kgo.Opt {
		files := ca.Issue(user)
		pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
		check(t, err)
		return kgo.DialTLSConfig(&tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}})
	}
	files := ca.Issue("admin")
	c.grant(fmt.Sprintf(" -b %s --tls-ca %s --tls-cert %s --tls-key %s", c.Bootstrap()[0], ca.File, files.Cert, files.Key))
	admin := c.client("zone=a", as("admin"))
	c.awaitRoutes(admin, "a")
	c.createTopic(admin, "orders")
	c.requireDenied("orders", as("reader"))
	c.routedRoundTrip("orders", "writer,zone=a", as("writer"))
}
