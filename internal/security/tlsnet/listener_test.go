package tlsnet_test

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/security/tlsnet"
	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
)

// presenting returns a network that dials with a certificate that Load may refuse.
func (r *rig) presenting(files tlsnet.Files) tlsnet.Network {
	pair, err := tls.LoadX509KeyPair(files.Cert, files.Key)
	require.NoError(r.t, err)
	n := r.mutual(tlsnet.Files{CA: r.ca.File})
	n.Client.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	return n
}

func serverOnly(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} }

func TestRejectedClientsAreLoggedOnceAndDisturbNoOther(t *testing.T) {
	r, foreign := newRig(t), tlstest.NewCA(t, "foreign")
	good := r.mutual(r.ca.Issue("node"))
	l := r.listen(good)
	client, server := r.connect(good, l)
	require.Equal(t, "CN=node", server.Peer().Name)
	for _, c := range []struct {
		network     host.Network
		err, logged string
	}{
		{r.mutual(tlsnet.Files{CA: r.ca.File}), "certificate required", "the client sent no certificate"},
		{r.presenting(foreign.Issue("x")), "unknown certificate authority", "signed by an unknown CA"},
		{r.presenting(r.ca.Issue("x", tlstest.Expired)), "expired certificate", "is expired or not yet valid"},
		{r.presenting(r.ca.Issue("x", serverOnly)), "bad certificate", "not valid for client authentication"},
		{r.mutual(foreign.Issue("x")), "signed by unknown authority", "check that it trusts this server"},
	} {
		for range 3 {
			conn, err := c.network.Dial(nil, l.Addr())
			if err == nil {
				_, err = conn.Read(make([]byte, 1))
			}
			require.ErrorIs(t, err, host.ErrRefused)
			require.ErrorIs(t, err, host.ErrHandshake)
			require.ErrorContains(t, err, c.err)
		}
		r.requireLogged(c.logged)
		require.Equal(t, 1, r.log.count(c.logged))
		requireDelivers(t, client, server)
	}
	_, next := r.connect(good, l)
	require.Equal(t, "CN=node", next.Peer().Name, "no rejected connection was queued")
}

func TestPlaintextOnATLSPortGetsAnAlert(t *testing.T) {
	r := newRig(t)
	client, err := r.h.Network().Dial(nil, r.listen(r.mutual(r.ca.Issue("node"))).Addr())
	require.NoError(t, err)
	_, err = client.Write([]byte{0, 0, 0, 10, 0, 18})
	require.NoError(t, err)
	got := make([]byte, 3)
	_, err = io.ReadFull(client, got)
	require.NoError(t, err)
	require.Equal(t, []byte{0x15, 3, 3}, got)
	r.requireLogged("plaintext to a TLS port")
}

func TestTLSOnAPlaintextPort(t *testing.T) {
	r := newRig(t)
	l := r.listen(r.h.Network())
	go func() {
		if c, err := l.Accept(nil); err == nil {
			_, _ = c.Read(make([]byte, 4)) // as a server that refuses the length of a request
			_ = c.Close()
		}
	}()
	_, err := r.mutual(r.ca.Issue("node")).Dial(nil, l.Addr())
	require.ErrorContains(t, err, "check that the server has TLS enabled")
}

func TestAllowPlaintextServesBoth(t *testing.T) {
	r := newRig(t)
	n := r.mutual(r.ca.Issue("node"))
	n.Server.AllowPlaintext = true
	l := r.listen(n)
	client, server := r.connect(n, l)
	requireDelivers(t, client, server)
	client, err := r.h.Network().Dial(nil, l.Addr())
	require.NoError(t, err)
	_, err = client.Write([]byte("ping"))
	require.NoError(t, err)
	server, err = l.Accept(nil)
	require.NoError(t, err)
	got, err := io.ReadAll(io.LimitReader(server, 4))
	require.NoError(t, err)
	require.Equal(t, "ping", string(got))
	require.Empty(t, server.Peer().Name)
}

func TestAStalledHandshakeBlocksNeitherAcceptNorClose(t *testing.T) {
	r := newRig(t)
	n := r.mutual(r.ca.Issue("node"))
	l := r.listen(n)
	stalled, err := r.h.Network().Dial(nil, l.Addr())
	require.NoError(t, err)
	_, err = stalled.Write([]byte{0x16, 3, 1})
	require.NoError(t, err)
	client, server := r.connect(n, l)

	sc, cancel := r.h.Root().Child(r.h.Now().Add(time.Millisecond))
	defer cancel()
	_, err = l.Accept(sc)
	require.ErrorIs(t, err, host.ErrTimeout)

	require.NoError(t, l.Close())
	_, err = l.Accept(nil)
	require.ErrorIs(t, err, host.ErrClosed)
	_, err = stalled.Read(make([]byte, 1))
	require.ErrorIs(t, err, host.ErrReset)
	requireDelivers(t, client, server)
}

func TestDialEndsWithItsScope(t *testing.T) {
	r := newRig(t)
	silent := r.listen(r.h.Network())
	sc, cancel := r.h.Root().Child(0)
	go func() {
		if c, err := silent.Accept(nil); err == nil {
			_, _ = c.Read(make([]byte, 1))
		}
		cancel()
	}()
	_, err := r.mutual(r.ca.Issue("node")).Dial(sc, silent.Addr())
	require.ErrorIs(t, err, host.ErrCancelled)
}

func TestServerVerification(t *testing.T) {
	r := newRig(t)
	named := func(c *x509.Certificate) { c.DNSNames, c.IPAddresses = []string{"weir.test"}, nil }
	l := r.listen(r.mutual(r.ca.Issue("node", named)))
	ours, foreign := r.load(r.ca.Issue("client")), r.load(tlstest.NewCA(t, "foreign").Issue("client"))
	for _, c := range []struct {
		cfg  *tls.Config
		want string
	}{
		{ours.PeerConfig(""), ""},
		{ours.PeerConfig("weir.test"), ""},
		{ours.PeerConfig("other.test"), "not other.test"},
		{ours.ClientConfig(), "IP SANs"},
		{foreign.PeerConfig(""), "unknown authority"},
		{r.load(tlsnet.Files{}).PeerConfig(""), "requires a CA file"},
	} {
		if _, err := (tlsnet.Network{Host: r.h, Client: c.cfg}).Dial(nil, l.Addr()); c.want == "" {
			require.NoError(t, err)
		} else {
			require.ErrorContains(t, err, c.want)
		}
	}
}
