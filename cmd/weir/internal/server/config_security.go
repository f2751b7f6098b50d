package server

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/httpwire"
	"github.com/weirmq/weir/internal/security/tlsnet"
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
		"require, or accept and then prefer while enabling cluster TLS by rolling restart; both also admit "+
			"plaintext, and need --allow-anonymous=cluster")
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
	s.http.anonymous = c.allowsAnonymous(portHTTP)
	s.http.advertised = httpwire.HostOf(c.Advertise)
	return s.http.validate(c.HTTP)
}

func (s *clusterSecuritySettings) apply(h host.Host, c *serverConfig, cfg *node.Config) error {
	if offLoopback(c.HTTP) && s.http.hasToken() && s.http.files.Cert == "" {
		h.Log().Warn("the HTTP token travels unencrypted; set --http-tls-cert and --http-tls-key", "address", c.HTTP)
	}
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
	if err := c.refuseSharedCA(credentials.CAs()); err != nil {
		return err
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

// offLoopback reports whether a listen address may be reachable from other machines.
func offLoopback(addr string) bool {
	return addr != "" && !httpwire.NamesLoopback(addr)
}

// refuseSharedCA refuses a cluster port on a network that the certificates of clients would open. That is so if a CA of
// a listener's clients is, or was signed by, a CA of the cluster.
func (c *serverConfig) refuseSharedCA(clusterCAs []*x509.Certificate) error {
	if !offLoopback(c.ClusterListen) || c.allowsAnonymous(portCluster) {
		return nil
	}
	for _, listener := range c.listeners.specs {
		clients, err := tlsnet.Load(tlsnet.Files{CA: listener.files.CA}, nil)
		if err != nil {
			continue // the listener reports it
		}
		for _, client := range clients.CAs() {
			if slices.ContainsFunc(clusterCAs, func(ca *x509.Certificate) bool {
				return slices.Equal(ca.RawSubjectPublicKeyInfo, client.RawSubjectPublicKeyInfo) ||
					client.CheckSignatureFrom(ca) == nil
			}) {
				return fmt.Errorf("--cluster-tls-ca trusts %s, a CA of the clients of listener %s, so any of them could "+
					"administer the cluster and bypass ACLs; give the cluster a CA of its own, and until it has one add %s "+
					"to --%s", tlsnet.Subject(client), listener.name, portCluster, anonymousFlag)
			}
		}
	}
	return nil
}
