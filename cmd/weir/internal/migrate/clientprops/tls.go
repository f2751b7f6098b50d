package clientprops

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"slices"
	"strings"
	"time"
)

const dialTimeout = 10 * time.Second

// tlsDialer connects with the checks of Kafka's clients, which differ from Go's in two ways: the check of the host name
// can be turned off alone, and a certificate without DNS names is matched by its common name.
type tlsDialer struct {
	config     *tls.Config
	checkChain bool
	checkHost  bool
}

func readTLS(f file) (*tlsDialer, error) {
	d := &tlsDialer{config: &tls.Config{MinVersion: tls.VersionTLS12}}
	verification, err := f.take("enable.ssl.certificate.verification").oneOf("true", "false")
	if err != nil {
		return nil, err
	}
	d.checkChain = verification == "true"
	identification := f.take("ssl.endpoint.identification.algorithm")
	if identification.value == "" {
		identification.value = "none" // Java's spelling; the default applies if the key is absent
	}
	algorithm, err := identification.oneOf("https", "none")
	if err != nil {
		return nil, err
	}
	d.checkHost = algorithm == "https"
	if d.config.RootCAs, err = readTrust(f); err != nil {
		return nil, err
	}
	identity, err := readIdentity(f)
	if err != nil {
		return nil, err
	}
	d.config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &identity, nil }
	if err := d.limitVersions(f); err != nil {
		return nil, err
	}
	return d, d.limitCiphers(f.take("ssl.cipher.suites"))
}

func (d *tlsDialer) limitVersions(f file) error {
	newest, err := f.take("ssl.protocol").oneOf("TLSv1.3", "TLSv1.2", "TLS", "SSL")
	if err != nil {
		return err
	}
	enabled := f.take("ssl.enabled.protocols")
	allows12 := enabled.value == "" || slices.Contains(enabled.list(), "TLSv1.2")
	allows13 := enabled.value == "" && newest != "TLSv1.2" || slices.Contains(enabled.list(), "TLSv1.3")
	switch {
	case !allows12 && !allows13:
		return enabled.refuse("must include TLSv1.2 or TLSv1.3")
	case !allows12:
		d.config.MinVersion = tls.VersionTLS13
	case !allows13:
		d.config.MaxVersion = tls.VersionTLS12
	}
	return nil
}

// limitCiphers applies a list of suites. Go does not let a client choose among those of TLS 1.3, so dial also checks
// which suite was negotiated.
func (d *tlsDialer) limitCiphers(suites setting) error {
	if suites.value == "" {
		return nil
	}
	var versions []uint16
	for _, suite := range tls.CipherSuites() {
		if slices.Contains(suites.list(), suite.Name) {
			d.config.CipherSuites = append(d.config.CipherSuites, suite.ID)
			versions = append(versions, suite.SupportedVersions...)
		}
	}
	if len(versions) == 0 {
		return suites.refuse("names no supported suite; use standard names such as TLS_AES_256_GCM_SHA384")
	}
	if !slices.Contains(versions, tls.VersionTLS13) {
		d.config.MaxVersion = tls.VersionTLS12
	}
	return nil
}

func (d *tlsDialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	config := d.config.Clone()
	config.ServerName = host
	config.InsecureSkipVerify = true // VerifyConnection takes the place of Go's checks
	config.VerifyConnection = func(state tls.ConnectionState) error {
		if config.CipherSuites != nil && !slices.Contains(config.CipherSuites, state.CipherSuite) {
			chosen := tls.CipherSuiteName(state.CipherSuite)
			return setting{key: "ssl.cipher.suites"}.refuse("does not list " + chosen + ", which the broker chose")
		}
		if err := d.verify(state.PeerCertificates, host); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: state.PeerCertificates, Err: err}
		}
		return nil
	}
	dialer := tls.Dialer{NetDialer: &net.Dialer{Timeout: dialTimeout}, Config: config}
	return dialer.DialContext(ctx, network, address)
}

func (d *tlsDialer) verify(chain []*x509.Certificate, host string) error {
	if !d.checkChain {
		return nil
	}
	leaf := *chain[0]
	if _, err := leaf.Verify(x509.VerifyOptions{Roots: d.config.RootCAs, Intermediates: poolOf(chain[1:])}); err != nil {
		return err
	}
	if !d.checkHost {
		return nil
	}
	if len(leaf.DNSNames) == 0 {
		leaf.DNSNames = []string{strings.ToLower(leaf.Subject.CommonName)}
	}
	return leaf.VerifyHostname(host)
}

func poolOf(certificates []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, certificate := range certificates {
		pool.AddCert(certificate)
	}
	return pool
}
