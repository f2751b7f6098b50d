package server

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/security/tlsnet"
	"github.com/weirmq/weir/node"
)

// The values of --cluster-tls-mode, in the order in which a running cluster is rolled through them.
const (
	tlsAccept  = "accept"  // accept TLS and plaintext, dial plaintext
	tlsPrefer  = "prefer"  // accept TLS and plaintext, dial TLS
	tlsRequire = "require" // TLS only
)

// clusterSecuritySettings secure the cluster and HTTP ports.
type clusterSecuritySettings struct {
	optionalSteps

	tls  cli.ClusterTLS
	mode string
	http httpSecuritySettings

	anonymous anonymousPorts
}

func (s *clusterSecuritySettings) flags(f *pflag.FlagSet) {
	s.tls.Flags(f)
	f.StringVar(&s.mode, "cluster-tls-mode", tlsRequire,
		"require, or accept and then prefer while enabling cluster TLS by rolling restart; both also admit plaintext")
	s.http.flags(f)
	s.anonymous.flags(f)
}

func (s *clusterSecuritySettings) validate(c *serverConfig) error {
	switch {
	case s.mode != tlsAccept && s.mode != tlsPrefer && s.mode != tlsRequire:
		return fmt.Errorf("--cluster-tls-mode %q: must be %s, %s or %s", s.mode, tlsAccept, tlsPrefer, tlsRequire)
	case s.mode != tlsRequire && !s.tls.Enabled():
		return errors.New("--cluster-tls-mode requires --cluster-tls-cert, --cluster-tls-key and --cluster-tls-ca")
	case s.tls.Enabled() && c.ClusterListen == "":
		return errors.New("cluster TLS applies only in cluster mode; also set --cluster-listen")
	}
	if err := cmp.Or(s.tls.Validate(), s.anonymous.validate(c.listeners.specs)); err != nil {
		return err
	}
	encrypted := s.tls.Enabled() && s.mode != tlsAccept
	s.http.exposesPasswords = c.controllerOnly() && !encrypted && offLoopback(c.ClusterListen)
	return s.http.validate(c.HTTP)
}

func (s *clusterSecuritySettings) apply(h host.Host, c *serverConfig, cfg *node.Config) error {
	s.warnExposed(h.Log(), c, cfg.GossipListen)
	if !s.tls.Enabled() {
		return nil
	}
	credentials, err := cli.LoadServerTLS(s.tls.Files, h.Log())
	if err != nil {
		return fmt.Errorf("cluster TLS: %w", err)
	}
	err = credentials.VerifyOwn(s.tls.ServerName, x509.ExtKeyUsageServerAuth)
	if err == nil {
		err = credentials.VerifyOwn("", x509.ExtKeyUsageClientAuth)
	}
	if err != nil {
		return fmt.Errorf("other nodes would reject --cluster-tls-cert %s: %w; it must chain to --cluster-tls-ca, allow "+
			"serverAuth and clientAuth, and contain --cluster-tls-server-name if that is set", s.tls.Files.Cert, err)
	}
	for _, listener := range c.listeners.specs {
		warnSharedCA(h.Log().With("listener", listener.name), credentials.CAs(), listener.files.CA)
	}
	cfg.ClusterNetwork = tlsnet.Network{
		Host: h, Client: credentials.PeerConfig(s.tls.ServerName), DialPlaintext: s.mode == tlsAccept,
		Server: tlsnet.ListenerConfig{
			TLS: credentials.ServerConfig(tls.RequireAndVerifyClientCert), AllowPlaintext: s.mode != tlsRequire,
			PendingFiles: int(c.Memory / memoryPerHandshake), // only by memory: files are already reserved for nodes
		},
	}
	return nil
}

// warnExposed warns of each listener that other machines can use without authenticating.
func (s *clusterSecuritySettings) warnExposed(log *slog.Logger, c *serverConfig, gossipListen string) {
	switch {
	case s.mode != tlsRequire:
		log.Warn("the cluster port still admits unauthenticated plaintext; finish the rolling restart with "+
			"--cluster-tls-mode require", "address", c.ClusterListen, "mode", s.mode)
	case !s.tls.Enabled() && offLoopback(c.ClusterListen):
		log.Warn("the cluster port is unauthenticated: anyone who reaches it can administer the cluster; set "+
			"--cluster-tls-cert, --cluster-tls-key and --cluster-tls-ca", "address", c.ClusterListen)
	}
	if gossipListen != "" && c.GossipKey == "" && (s.tls.Enabled() || offLoopback(gossipListen)) {
		log.Warn(`gossip is unauthenticated and unencrypted; set --gossip-key-file, or disable it with --gossip-listen ""`,
			"address", gossipListen)
	}
	switch {
	case !offLoopback(c.HTTP):
	case !s.http.hasToken():
		log.Warn("the HTTP port is unauthenticated: anyone who reaches it can read the console, metrics and profiles; "+
			"set --http-token-file", "address", c.HTTP)
	case s.http.files.Cert == "":
		log.Warn("the HTTP token travels unencrypted; set --http-tls-cert and --http-tls-key", "address", c.HTTP)
	}
}

// offLoopback reports whether a listen address may be reachable from other machines.
func offLoopback(addr string) bool {
	name, _, err := net.SplitHostPort(addr)
	return err == nil && !strings.EqualFold(name, "localhost") && !net.ParseIP(name).IsLoopback()
}

// warnSharedCA warns if a CA in the file for Kafka clients is, or was signed by, a CA of the cluster.
func warnSharedCA(log *slog.Logger, clusterCAs []*x509.Certificate, clientCAFile string) {
	clients, err := tlsnet.Load(tlsnet.Files{CA: clientCAFile}, nil)
	if err != nil {
		return // the Kafka listeners report it
	}
	for _, client := range clients.CAs() {
		if slices.ContainsFunc(clusterCAs, func(ca *x509.Certificate) bool {
			return slices.Equal(ca.RawSubjectPublicKeyInfo, client.RawSubjectPublicKeyInfo) ||
				client.CheckSignatureFrom(ca) == nil
		}) {
			log.Warn("--cluster-tls-ca trusts a CA of Kafka clients, so a client certificate can administer the cluster "+
				"and bypass ACLs; use a separate CA for the cluster", "ca", tlsnet.Subject(client))
		}
	}
}
