package tlstest

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/weirmq/weir/internal/security/tlsnet"
)

// CA is a certificate authority whose files are in the test's temporary directories.
type CA struct {
	File string // its certificate in PEM

	t    testing.TB
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// NewCA returns a self-signed CA.
func NewCA(t testing.TB, name string) *CA {
	t.Helper()
	ca := &CA{t: t, cert: template(name)}
	ca.cert.IsCA, ca.cert.BasicConstraintsValid, ca.cert.KeyUsage = true, true, x509.KeyUsageCertSign
	var err error
	ca.key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	ca.check(err)
	der, err := x509.CreateCertificate(rand.Reader, ca.cert, ca.cert, ca.key.Public(), ca.key)
	ca.check(err)
	ca.cert, err = x509.ParseCertificate(der)
	ca.check(err)
	ca.File = ca.write(filepath.Join(t.TempDir(), "ca.crt"), "CERTIFICATE", der)
	return ca
}

// Issue writes a certificate with the subject CN=name, valid for servers and clients, for localhost, 127.0.0.1 and ::1.
// The options change it before it is signed. The result's CA is the issuer's file.
func (ca *CA) Issue(name string, options ...func(*x509.Certificate)) tlsnet.Files {
	ca.t.Helper()
	cert := template(name)
	cert.KeyUsage = x509.KeyUsageDigitalSignature
	cert.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	cert.DNSNames, cert.IPAddresses = []string{"localhost"}, []net.IP{net.IPv4(127, 0, 0, 1), net.IPv6loopback}
	for _, option := range options {
		option(cert)
	}
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	ca.check(err)
	der, err := x509.CreateCertificate(rand.Reader, cert, ca.cert, key.Public(), ca.key)
	ca.check(err)
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	ca.check(err)
	dir := ca.t.TempDir()
	return tlsnet.Files{
		Cert: ca.write(filepath.Join(dir, "tls.crt"), "CERTIFICATE", der),
		Key:  ca.write(filepath.Join(dir, "tls.key"), "PRIVATE KEY", keyDER),
		CA:   ca.File,
	}
}

// Expired is an option of Issue for a certificate that expired an hour ago.
func Expired(cert *x509.Certificate) { cert.NotAfter = time.Now().Add(-time.Hour) }

func template(name string) *x509.Certificate {
	now := time.Now()
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-24 * time.Hour), NotAfter: now.AddDate(1, 0, 0),
	}
}

func (ca *CA) write(path, blockType string, der []byte) string {
	ca.check(os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: blockType, Bytes: der}), 0o600))
	return path
}

func (ca *CA) check(err error) {
	ca.t.Helper()
	if err != nil {
		ca.t.Fatal(err)
	}
}
