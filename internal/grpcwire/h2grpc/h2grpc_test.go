package h2grpc

import (
	"crypto/tls"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/grpcwire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
)

// server serves one connection on loopback.
type server struct {
	addr          string
	stopAccepting func()
	ended         chan error
}

func serve(t *testing.T, handle func(*host.Scope, grpcwire.Stream) grpcwire.Status) *server {
	h, err := oshost.New(oshost.Config{Data: t.TempDir(), Log: slog.DiscardHandler})
	require.NoError(t, err)
	t.Cleanup(func() { h.Close(nil) })
	listener, err := h.Network().Listen("127.0.0.1:0")
	require.NoError(t, err)
	s := &server{addr: listener.Addr(), ended: make(chan error, 1)}
	started := make(chan struct{})
	h.Go(nil, "serve", func(sc *host.Scope) {
		var accepting *host.Scope
		accepting, s.stopAccepting = sc.Child(0)
		close(started)
		conn, err := listener.Accept(sc)
		_ = listener.Close()
		if err == nil {
			err = Transport{}.Serve(h, &grpcwire.Conn{
				Conn: conn, Scope: sc, Accepting: accepting, Handle: handle,
				Refuse: func(client io.ReadWriter) { _, _ = io.Copy(client, client) },
			})
			_ = conn.Close()
		}
		s.ended <- err
	})
	<-started
	return s
}

func (s *server) call(t *testing.T, scheme string, body io.Reader) *http.Response {
	transport := &http.Transport{Protocols: &http.Protocols{}, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}
	transport.Protocols.SetHTTP2(true)
	transport.Protocols.SetUnencryptedHTTP2(true)
	t.Cleanup(transport.CloseIdleConnections)
	request, err := http.NewRequestWithContext(t.Context(), "POST", scheme+"://"+s.addr+"/s/m", body)
	require.NoError(t, err)
	request.Header = http.Header{"Content-Type": {"application/grpc"}, "Grpc-Timeout": {"99999999H"}}
	response, err := transport.RoundTrip(request)
	require.NoError(t, err)
	return response
}

// echo returns each byte, until there are no more.
func echo(sc *host.Scope, s grpcwire.Stream) grpcwire.Status {
	for p := make([]byte, 1); sc.Until() > 0 && s.Read(p, 0) == nil && s.Write(p, time.Minute) == nil; {
	}
	return grpcwire.Status{Code: grpcwire.InvalidArgument, Message: s.Method() + " é"}
}

func TestACallWithAndWithoutTLS(t *testing.T) {
	for _, scheme := range []string{"http", "https"} {
		response := serve(t, echo).call(t, scheme, strings.NewReader("abc"))
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		require.Equal(t, "abc", string(body))
		require.Equal(t, http.Header{"Grpc-Status": {"3"}, "Grpc-Message": {"%2Fs%2Fm%20%C3%A9"}}, response.Trailer)
	}
	require.Equal(t, "3", serve(t, echo).call(t, "http", nil).Header.Get("Grpc-Status"))
}

func TestAnOpenStreamEndsWhenTheServerStopsAccepting(t *testing.T) {
	s := serve(t, echo)
	silent, client := io.Pipe()
	defer func() { _ = client.Close() }()
	response := s.call(t, "http", struct {
		io.Reader
		io.Closer
	}{io.MultiReader(strings.NewReader("a"), silent), silent})
	s.stopAccepting()
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Equal(t, "a", string(body))
	require.NoError(t, <-s.ended)
}

func TestOtherProtocolsAreRecognizedAtOnce(t *testing.T) {
	for _, first := range []string{"\x00\x00\x00\x84", "GET /", "PRI * HTTP/1"} {
		s := serve(t, echo)
		conn, err := net.Dial("tcp", s.addr)
		require.NoError(t, err)
		_, err = conn.Write([]byte(first))
		require.NoError(t, err)
		echoed := make([]byte, len(first))
		_, err = io.ReadFull(conn, echoed)
		require.NoError(t, err)
		require.Equal(t, first, string(echoed))
		require.NoError(t, conn.Close())
		require.ErrorIs(t, <-s.ended, grpcwire.ErrOtherProtocol)
	}
}

func FuzzTimeout(f *testing.F) {
	f.Add("99999999H")
	f.Add("3000m")
	f.Fuzz(func(t *testing.T, text string) {
		d, _ := parseTimeout(text)
		require.True(t, d >= 0 && d <= timeoutMax, d)
	})
}
