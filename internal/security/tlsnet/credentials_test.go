package tlsnet_test

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/base64"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/security/tlsnet"
	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
)

func read(t *testing.T, path string) string {
	data, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(data)
}

func write(t *testing.T, path, text string) string {
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func TestLoadErrors(t *testing.T) {
	ca := tlstest.NewCA(t, "ca")
	good, other := ca.Issue("a"), ca.Issue("b")
	file := func(text string) string { return write(t, filepath.Join(t.TempDir(), "f"), text) }
	key := read(t, good.Key)
	encoded := base64.StdEncoding.EncodeToString([]byte(key))
	for want, files := range map[string]tlsnet.Files{
		"must be set together":     {Cert: good.Cert},
		"/missing: no such file":   {CA: filepath.Join(t.TempDir(), "missing")},
		"no PEM certificate found": {Cert: good.Key, Key: good.Cert},
		"does not match":           {Cert: good.Cert, Key: other.Key},
		"expired at":               ca.Issue("c", tlstest.Expired),
		"not valid before":         ca.Issue("d", func(c *x509.Certificate) { c.NotBefore = time.Now().Add(time.Hour) }),
		"truncated":                {CA: file(read(t, ca.File) + read(t, ca.File)[:100])},
		"is encrypted":             {Cert: good.Cert, Key: file("-----BEGIN ENCRYPTED PRIVATE KEY-----\n")},
		"holds PEM data":           {Cert: good.Cert, Key: key},
		"read the TLS key":         {Cert: good.Cert, Key: encoded},
	} {
		_, err := tlsnet.Load(files, nil)
		require.ErrorContains(t, err, want)
		require.NotContains(t, err.Error(), key[40:80])
		require.NotContains(t, err.Error(), encoded[40:80])
	}
}

func TestAnInvalidPairKeepsThePreviousOneAndLogsOnce(t *testing.T) {
	r := newRig(t)
	files, next := r.ca.Issue("old"), r.ca.Issue("new")
	c := r.load(files)
	write(t, files.Cert, read(t, next.Cert))
	c.Reload()
	c.Reload()
	require.Equal(t, "CN=old", tlsnet.Subject(c.Certificate()))
	require.Equal(t, 1, r.log.count("cannot reload"))
	write(t, files.Key, read(t, next.Key))
	c.Reload()
	c.Reload()
	require.Equal(t, "CN=new", tlsnet.Subject(c.Certificate()))
	require.Equal(t, 1, r.log.count("reloaded the TLS files"))
}

func TestACertificateNearExpiryIsLoggedOnce(t *testing.T) {
	r := newRig(t)
	r.load(r.ca.Issue("fresh")).Reload()
	c := r.load(r.ca.Issue("old", func(c *x509.Certificate) { c.NotAfter = time.Now().Add(time.Hour) }))
	c.Reload()
	c.Reload()
	require.Equal(t, 1, r.log.count("renew the TLS certificate"))
}

// The kubelet updates a secret by renaming a new symlink over ..data.
func TestHandshakesFollowASecretSwapToAnotherCA(t *testing.T) {
	r, dir := newRig(t), t.TempDir()
	publish := func(files tlsnet.Files) {
		version := filepath.Dir(files.Cert)
		write(t, filepath.Join(version, "ca.crt"), read(t, files.CA))
		require.NoError(t, os.Symlink(version, dir+"/..next"))
		require.NoError(t, os.Rename(dir+"/..next", dir+"/..data"))
	}
	publish(r.ca.Issue("old"))
	n := r.mutual(tlsnet.Files{Cert: dir + "/..data/tls.crt", Key: dir + "/..data/tls.key", CA: dir + "/..data/ca.crt"})
	l := r.listen(n)
	client, server := r.connect(n, l)

	next := tlstest.NewCA(t, "next")
	publish(next.Issue("new"))
	renewed := r.mutual(next.Issue("client"))
	require.Eventually(t, func() bool {
		_, err := renewed.Dial(nil, l.Addr())
		return err == nil
	}, time.Minute, 50*time.Millisecond)
	accepted, err := l.Accept(nil)
	require.NoError(t, err)
	require.Equal(t, "CN=client", accepted.Peer().Name)
	requireDelivers(t, client, server)

	stale, err := tlsnet.Network{Host: r.h, Client: r.load(tlsnet.Files{
		Cert: write(t, dir+"/pair", readPair(t, r.ca.Issue("stale"))), Key: dir + "/pair", CA: next.File,
	}).ClientConfig()}.Dial(nil, l.Addr())
	require.NoError(t, err)
	_, err = stale.Read(make([]byte, 1))
	require.ErrorContains(t, err, "unknown certificate authority")
}

func readPair(t *testing.T, files tlsnet.Files) string {
	return read(t, files.Cert) + read(t, files.Key)
}

func TestSubject(t *testing.T) {
	var (
		cn    = asn1.ObjectIdentifier{2, 5, 4, 3}
		org   = asn1.ObjectIdentifier{2, 5, 4, 10}
		dc    = asn1.ObjectIdentifier{0, 9, 2342, 19200300, 100, 1, 25}
		email = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 1}
	)
	for want, rdns := range map[string]pkix.RDNSequence{
		"CN=alice,O=acme":              {{{Type: org, Value: "acme"}}, {{Type: cn, Value: "alice"}}},
		"O=acme,CN=alice":              {{{Type: cn, Value: "alice"}}, {{Type: org, Value: "acme"}}},
		"CN=a+O=b,DC=org":              {{{Type: dc, Value: "org"}}, {{Type: cn, Value: "a"}, {Type: org, Value: "b"}}},
		`CN=\ a\,O\=é b\ `:             {{{Type: cn, Value: " a,O=é b "}}},
		"1.2.840.113549.1.9.1=#130161": {{{Type: email, Value: "a"}}},
	} {
		raw, err := asn1.Marshal(rdns)
		require.NoError(t, err)
		require.Equal(t, want, tlsnet.Subject(&x509.Certificate{RawSubject: raw}))
	}
}
