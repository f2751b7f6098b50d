package clientprops

import (
	"bytes"
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/pavlo-v-chernykh/keystore-go/v4"
	"github.com/stretchr/testify/require"
	"github.com/youmark/pkcs8"
	"software.sslmate.com/src/go-pkcs12"
)

// issue returns a certificate without DNS names. It is self-signed if the issuer is empty.
func issue(t *testing.T, name string, issuer tls.Certificate, addresses ...net.IP) tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour), IPAddresses: addresses,
		IsCA: issuer.Leaf == nil, BasicConstraintsValid: true,
	}
	if issuer.Leaf == nil {
		issuer.PrivateKey = key
	}
	parent := cmp.Or(issuer.Leaf, template)
	der, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), issuer.PrivateKey)
	require.NoError(t, err)
	leaf, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return tls.Certificate{Certificate: [][]byte{der}, Leaf: leaf, PrivateKey: key}
}

func pemOf(kind string, der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
}

func inline(block []byte) string { return strings.ReplaceAll(string(block), "\n", " \\\n") + "\n" }

// connect reads a byte from a TLS server, as the client that the settings describe.
func connect(t *testing.T, server *tls.Config, settings string) error {
	listener, err := tls.Listen("tcp", "127.0.0.1:0", server)
	require.NoError(t, err)
	defer func() { _ = listener.Close() }()
	go func() {
		if conn, err := listener.Accept(); err == nil {
			_, _ = conn.Write([]byte{1})
			_ = conn.Close()
		}
	}()
	c, err := read([]byte("security.protocol=SSL\n" + settings))
	if err != nil {
		return err
	}
	conn, err := c.tls.dial(t.Context(), "tcp", listener.Addr().String())
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	_, err = io.ReadFull(conn, make([]byte, 1))
	return err
}

func jksOf(t *testing.T, ca, client tls.Certificate) []byte {
	key, err := x509.MarshalPKCS8PrivateKey(client.PrivateKey)
	require.NoError(t, err)
	store := keystore.New()
	trusted := keystore.TrustedCertificateEntry{Certificate: keystore.Certificate{Type: "X509", Content: ca.Leaf.Raw}}
	require.NoError(t, store.SetTrustedCertificateEntry("ca", trusted))
	require.NoError(t, store.SetPrivateKeyEntry("client", keystore.PrivateKeyEntry{
		PrivateKey: key, CertificateChain: []keystore.Certificate{{Type: "X509", Content: client.Leaf.Raw}},
	}, []byte("SECRET")))
	var data bytes.Buffer
	require.NoError(t, store.Store(&data, []byte("outer")))
	return data.Bytes()
}

func TestEveryKindOfStore(t *testing.T) {
	ca := issue(t, "ca", tls.Certificate{})
	client := issue(t, "client", ca)
	cas := []*x509.Certificate{ca.Leaf}
	server := &tls.Config{
		Certificates: []tls.Certificate{issue(t, "broker", ca, net.IPv4(127, 0, 0, 1))},
		ClientAuth:   tls.RequireAndVerifyClientCert, ClientCAs: poolOf(cas),
	}
	encrypted, err := pkcs8.MarshalPrivateKey(client.PrivateKey, []byte("SECRET"), nil)
	require.NoError(t, err)
	trust12, err := pkcs12.Modern.EncodeTrustStore(cas, "outer")
	require.NoError(t, err)
	key12, err := pkcs12.Modern.Encode(client.PrivateKey, client.Leaf, cas, "SECRET")
	require.NoError(t, err)
	caPEM := pemOf("CERTIFICATE", ca.Leaf.Raw)
	clientPEM := pemOf("CERTIFICATE", client.Leaf.Raw)
	keyPEM := pemOf("ENCRYPTED PRIVATE KEY", encrypted)
	jks := tempFile(t, jksOf(t, ca, client))
	for name, settings := range map[string]string{
		"JKS": "ssl.truststore.location=" + jks + "\nssl.keystore.location=" + jks +
			"\nssl.keystore.password=outer\nssl.key.password=SECRET",
		"PKCS12": "ssl.truststore.location=" + tempFile(t, trust12) + "\nssl.truststore.password=outer" +
			"\nssl.keystore.location=" + tempFile(t, key12) + "\nssl.keystore.password=SECRET",
		"PEM in the file": "ssl.truststore.certificates=" + inline(caPEM) + "ssl.keystore.key=" + inline(keyPEM) +
			"ssl.keystore.certificate.chain=" + inline(clientPEM) + "ssl.key.password=SECRET",
		"librdkafka": "ssl.ca.location=" + tempFile(t, caPEM) + "\nssl.certificate.location=" + tempFile(t, clientPEM) +
			"\nssl.key.location=" + tempFile(t, keyPEM) + "\nssl.key.password=SECRET",
	} {
		require.NoError(t, connect(t, server, settings), name)
		err := connect(t, server, settings+"-wrong")
		require.ErrorContains(t, err, "password", name)
		require.NotContains(t, err.Error(), "SECRET", name)
	}
}

func TestChecksOfTheBroker(t *testing.T) {
	ca := issue(t, "ca", tls.Certificate{})
	broker := issue(t, "Broker.test", ca)
	server := &tls.Config{Certificates: []tls.Certificate{broker}, MaxVersion: tls.VersionTLS12}
	trust := "ssl.ca.pem=" + inline(pemOf("CERTIFICATE", ca.Leaf.Raw))
	const anyHost = "ssl.endpoint.identification.algorithm=\n"
	require.ErrorContains(t, connect(t, server, trust), "127.0.0.1")
	require.NoError(t, connect(t, server, trust+anyHost))
	require.ErrorContains(t, connect(t, server, anyHost), "x509")
	require.NoError(t, connect(t, server, "enable.ssl.certificate.verification=false"))
	require.ErrorContains(t, connect(t, server, trust+anyHost+"ssl.enabled.protocols=TLSv1.3"), "version")

	c, err := read([]byte("security.protocol=SSL\n" + trust))
	require.NoError(t, err)
	require.NoError(t, c.tls.verify([]*x509.Certificate{broker.Leaf}, "broker.test"), "by its common name")
	require.Error(t, c.tls.verify([]*x509.Certificate{broker.Leaf}, "other.test"))
}

func TestOnlyATrustStoreMayHaveUnreadableCertificates(t *testing.T) {
	ca := issue(t, "ca", tls.Certificate{})
	server := &tls.Config{Certificates: []tls.Certificate{issue(t, "broker", ca, net.IPv4(127, 0, 0, 1))}}
	unreadable := pemOf("CERTIFICATE", ca.Leaf.Raw[1:])
	bundle := tempFile(t, append(pemOf("CERTIFICATE", ca.Leaf.Raw), unreadable...))
	require.NoError(t, connect(t, server, "ssl.ca.location="+bundle))
	require.ErrorContains(t, connect(t, server, "ssl.ca.pem="+inline(unreadable)), "ssl.ca.pem: x509: malformed")
	require.ErrorContains(t, connect(t, server, "ssl.certificate.location="+bundle), "x509: malformed")
}
