package weirtest

import (
	"bytes"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/binary"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/weirtest/internal/appcluster"
	"github.com/weirmq/weir/weirtest/internal/bridge"
)

// TLSConfig returns a new configuration that trusts the brokers of an App with TLS. They have a certificate for any
// server name, and accept any client certificate or none.
func (m *Machine) TLSConfig() *tls.Config {
	m.run.t.Helper()
	roots := x509.NewCertPool()
	roots.AddCert(m.requireAuthority("TLSConfig").certificate)
	return &tls.Config{RootCAs: roots}
}

// CACertificate returns in PEM what [Machine.TLSConfig] trusts, for an application that builds its own configuration.
func (m *Machine) CACertificate() []byte {
	m.run.t.Helper()
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: m.requireAuthority("CACertificate").certificate.Raw})
}

// DialTLSContext is DialContext followed by a TLS handshake with TLSConfig. It is for libraries such as franz-go, which
// leave TLS to a dialer that they are given.
func (m *Machine) DialTLSContext(ctx context.Context, network, addr string) (net.Conn, error) {
	m.run.t.Helper()
	config := m.TLSConfig()
	config.ServerName, _, _ = strings.Cut(addr, ":")
	plain, err := m.DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(plain, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		_ = plain.Close() // the handshake may have closed it
		return nil, err
	}
	return conn, nil
}

func (m *Machine) requireAuthority(method string) *certificateAuthority {
	m.run.t.Helper()
	if !m.run.app.TLS {
		m.run.t.Fatalf("weirtest: %s: the brokers have no TLS; set `TLS: true` in the weirtest.App", method)
	}
	return m.run.authority
}

// serveTLS puts a broker's TLS in front of a connection to it.
func (m *Machine) serveTLS(conn net.Conn, host string) net.Conn {
	config := &tls.Config{ClientAuth: tls.RequestClientCert, SessionTicketsDisabled: true}
	config.GetCertificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		return m.run.authority.issue(hello.ServerName, host)
	}
	return bridge.ServeTLS(conn, config, func(err error) {
		if _, isPlaintext := errors.AsType[tls.RecordHeaderError](err); isPlaintext {
			m.run.refuse(m.name + " has sent plaintext, but the App has TLS. Give its client Machine.TLSConfig, or the " +
				"dialer Machine.DialTLSContext")
			return
		}
		m.run.refuse(fmt.Sprintf("the TLS handshake of %s has failed (%v). Its client must trust the simulated brokers: "+
			"give it Machine.TLSConfig or Machine.CACertificate", m.name, err))
	})
}

// checkSecurity ends a run in which a client uses TLS or SASL although the brokers have none. Most clients would retry
// until the timeout, and say nothing.
func (r *appRun) checkSecurity(link *bridge.Link, data []byte) {
	client := link.Client().Name()
	switch {
	case !link.HasSent() && bytes.HasPrefix(data, tlsHandshake) && r.app.TLS:
		r.refuse(client + " uses TLS within TLS. If its library adds TLS by itself, give it Machine.DialContext")
	case !link.HasSent() && bytes.HasPrefix(data, tlsHandshake):
		r.refuse(client + " uses TLS, but the brokers have none. Set `TLS: true` in the weirtest.App, and give the " +
			"client Machine.TLSConfig")
	case r.app.User == "" && strings.HasSuffix(link.Addr(), ":"+appcluster.KafkaPort) && isSASLHandshake(data):
		r.refuse(client + " logs in with SASL, but the brokers have no users. Set User and Password in the weirtest.App")
	}
}

// tlsHandshake begins the first record of every version of TLS, and no request of the brokers' protocols.
var tlsHandshake = []byte{0x16, 0x03}

// isSASLHandshake reports whether data is exactly one such request. A client sends nothing behind it.
func isSASLHandshake(data []byte) bool {
	return len(data) > 6 && int(binary.BigEndian.Uint32(data)) == len(data)-4 &&
		kmsg.Key(binary.BigEndian.Uint16(data[4:])) == kmsg.SASLHandshake
}

// noteRefusedLogin does not end the run, because a test may try a wrong password on purpose.
func (r *appRun) noteRefusedLogin(text string) {
	r.refusedLogin = text
	r.log(clusterSource, text)
}

// certificateAuthority issues the brokers' certificates. They all have its own key.
type certificateAuthority struct {
	key         *ecdsa.PrivateKey
	certificate *x509.Certificate

	mu     sync.Mutex
	issued map[[2]string]*tls.Certificate
}

func newCertificateAuthority() (*certificateAuthority, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := newCertificate("weirtest authority")
	template.IsCA = true
	template.KeyUsage = x509.KeyUsageCertSign
	encoded, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	certificate, err := x509.ParseCertificate(encoded)
	return &certificateAuthority{key: key, certificate: certificate, issued: map[[2]string]*tls.Certificate{}}, err
}

func newCertificate(name string) *x509.Certificate {
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, BasicConstraintsValid: true,
		NotBefore: appEpoch.AddDate(-1, 0, 0), NotAfter: appEpoch.AddDate(10, 0, 0),
	}
}

// issue returns a certificate for the name that a client asks for, which may be empty, and for the one that it dialed.
func (a *certificateAuthority) issue(asked, dialed string) (*tls.Certificate, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	names := [2]string{asked, dialed}
	if certificate := a.issued[names]; certificate != nil {
		return certificate, nil
	}
	template := newCertificate(dialed)
	template.DNSNames = strings.Fields(asked + " " + dialed)
	encoded, err := x509.CreateCertificate(rand.Reader, template, a.certificate, a.key.Public(), a.key)
	if err != nil {
		return nil, err
	}
	a.issued[names] = &tls.Certificate{Certificate: [][]byte{encoded}, PrivateKey: a.key}
	return a.issued[names], nil
}
