package tlsnet_test

import (
	"crypto/tls"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/internal/security/tlsnet"
	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
)

type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *logBuffer) count(text string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Count(b.text.String(), text)
}

// rig is a real host and a CA.
type rig struct {
	t   testing.TB
	h   *oshost.Host
	ca  *tlstest.CA
	log logBuffer
}

func newRig(t testing.TB) *rig {
	r := &rig{t: t, ca: tlstest.NewCA(t, "ca")}
	var err error
	r.h, err = oshost.New(oshost.Config{Data: t.TempDir(), Log: slog.NewTextHandler(&r.log, nil)})
	require.NoError(t, err)
	t.Cleanup(func() { r.h.Close(nil) })
	return r
}

func (r *rig) load(files tlsnet.Files) *tlsnet.Credentials {
	credentials, err := tlsnet.Load(files, r.h.Log())
	require.NoError(r.t, err)
	return credentials
}

// mutual returns a network that requires client certificates, and dials with the given files.
func (r *rig) mutual(files tlsnet.Files) tlsnet.Network {
	c := r.load(files)
	return tlsnet.Network{
		Host: r.h, Client: c.ClientConfig(),
		Server: tlsnet.ListenerConfig{TLS: c.ServerConfig(tls.RequireAndVerifyClientCert)},
	}
}

func (r *rig) listen(n host.Network) host.Listener {
	l, err := n.Listen("127.0.0.1:0")
	require.NoError(r.t, err)
	return l
}

func (r *rig) connect(n host.Network, l host.Listener) (client, server host.Conn) {
	client, err := n.Dial(nil, l.Addr())
	require.NoError(r.t, err)
	server, err = l.Accept(nil)
	require.NoError(r.t, err)
	return client, server
}

func (r *rig) requireLogged(text string) {
	require.Eventually(r.t, func() bool { return r.log.count(text) > 0 }, time.Minute, time.Millisecond, text)
}
