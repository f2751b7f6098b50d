package tlsnet

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
)

// ServerConfig returns a server configuration that follows the files. Client certificates are verified against the CA
// file only, never against the system's CAs. It negotiates one of protocols with a client that offers any (ALPN).
func (c *Credentials) ServerConfig(auth tls.ClientAuthType, protocols ...string) *tls.Config {
	cfg := baseConfig()
	cfg.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		m, current := c.fresh(), baseConfig()
		if m.cert == nil {
			return nil, errors.New("no server certificate is configured")
		}
		current.Certificates, current.ClientAuth, current.ClientCAs = []tls.Certificate{*m.cert}, auth, m.roots
		current.NextProtos = protocols
		if m.roots == nil {
			current.ClientCAs = x509.NewCertPool()
		}
		return current, nil
	}
	return cfg
}

// ClientConfig returns a client configuration that verifies the server's chain and name. The caller, or its dialer,
// sets ServerName. The client certificate follows the files; the CAs are those at the time of the call.
func (c *Credentials) ClientConfig() *tls.Config {
	cfg := baseConfig()
	cfg.RootCAs = c.fresh().roots
	// Unlike Certificates, this callback sends the certificate even if the server did not list its CA. The server's error
	// then names the CA instead of saying that there was no certificate.
	cfg.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if m := c.fresh(); m.cert != nil {
			return m.cert, nil
		}
		return &tls.Certificate{}, nil
	}
	return cfg
}

// PeerConfig returns a client configuration for peers whose addresses are not known when certificates are issued. It
// verifies the chain against the current CA file, and that the certificate is valid for name unless name is "".
func (c *Credentials) PeerConfig(name string) *tls.Config {
	cfg := c.ClientConfig()
	cfg.InsecureSkipVerify = true // VerifyConnection replaces the default verification
	cfg.VerifyConnection = func(s tls.ConnectionState) error {
		return c.fresh().verify(s.PeerCertificates, name, x509.ExtKeyUsageServerAuth)
	}
	return cfg
}

// VerifyOwn checks the certificate as a peer with the same CA file would, for the given usage and optional name.
func (c *Credentials) VerifyOwn(name string, usage x509.ExtKeyUsage) error {
	m := c.fresh()
	chain, err := parseCertificates(m.certPEM)
	if err != nil {
		return err
	}
	return m.verify(chain, name, usage)
}

func (m *material) verify(chain []*x509.Certificate, name string, usage x509.ExtKeyUsage) error {
	if m.roots == nil || len(chain) == 0 {
		return errors.New("verifying a peer requires a CA file and the peer's certificate")
	}
	opts := x509.VerifyOptions{
		Roots: m.roots, Intermediates: x509.NewCertPool(), DNSName: name, KeyUsages: []x509.ExtKeyUsage{usage},
	}
	for _, cert := range chain[1:] {
		opts.Intermediates.AddCert(cert)
	}
	_, err := chain[0].Verify(opts)
	return err
}

// baseConfig disables resumption, so that every connection is verified against the current CAs.
func baseConfig() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true}
}
