package clusterinit

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"time"
)

const (
	caValidity = 20 * 365 * 24 * time.Hour
	// backdate lets a machine whose clock is behind accept a new certificate.
	backdate = time.Hour
)

// keyPair is a certificate and its private key, in PEM.
type keyPair struct{ cert, key []byte }

// authority issues certificates that are all valid for the same period.
type authority struct {
	keyPair
	leaf        *x509.Certificate
	signer      crypto.PrivateKey
	from, until time.Time
}

func newCA(now time.Time) (keyPair, error) {
	return sign(&x509.Certificate{
		// The random part tells the CAs of several clusters apart in one trust store.
		Subject:   pkix.Name{CommonName: "weir CA " + rand.Text()[:8]},
		NotBefore: now.Add(-backdate), NotAfter: now.Add(caValidity),
		IsCA: true, BasicConstraintsValid: true, MaxPathLenZero: true,
		KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
	}, nil)
}

func openAuthority(ca keyPair, now time.Time, validFor time.Duration) (*authority, error) {
	pair, err := tls.X509KeyPair(ca.cert, ca.key)
	if err != nil {
		return nil, fmt.Errorf("read the CA: %w", err)
	}
	a := &authority{ca, pair.Leaf, pair.PrivateKey, now.Add(-backdate), now.Add(validFor)}
	end := a.leaf.NotAfter.Format(time.DateOnly)
	switch {
	case now.After(a.leaf.NotAfter):
		return nil, fmt.Errorf("the CA expired on %s; replace it as docs/operate/security.md describes", end)
	case validFor < time.Minute || a.until.After(a.leaf.NotAfter):
		return nil, fmt.Errorf("--valid-for must be at least 1m, and end before the CA expires on %s", end)
	}
	return a, nil
}

// issueNode returns the certificate for all ports of a node.
func (a *authority) issueNode(n Node) (keyPair, error) {
	template := a.template(n.Name(), x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)
	names := []string{n.Host}
	if n.Loopback() {
		names = append(names, "localhost", "127.0.0.1", "::1")
	}
	for i, name := range names {
		switch ip := net.ParseIP(name); {
		case i > 0 && name == n.Host:
		case ip != nil:
			template.IPAddresses = append(template.IPAddresses, ip)
		default:
			template.DNSNames = append(template.DNSNames, name)
		}
	}
	return sign(template, a)
}

// issueAdmin returns the certificate with which the CLI uses the cluster port.
func (a *authority) issueAdmin() (keyPair, error) {
	return sign(a.template(adminUser, x509.ExtKeyUsageClientAuth), a)
}

func (a *authority) template(name string, usages ...x509.ExtKeyUsage) *x509.Certificate {
	return &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: a.from, NotAfter: a.until,
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: usages,
	}
}

// sign creates a key and its certificate, which is self-signed if issuer is nil.
func sign(template *x509.Certificate, issuer *authority) (keyPair, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return keyPair{}, err
	}
	if issuer == nil {
		issuer = &authority{leaf: template, signer: key}
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, issuer.leaf, key.Public(), issuer.signer)
	if err != nil {
		return keyPair{}, fmt.Errorf("create the certificate of %s: %w", template.Subject.CommonName, err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	return keyPair{
		cert: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}),
		key:  pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}),
	}, err
}
