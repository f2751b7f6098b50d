package s3store

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storehttp"
)

// Over a pipe, because virtual time stands still while anybody waits for a socket.
func TestASlowBodyIsNotTakenForADeadServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := New(objectstore.S3Config{
			Bucket: "bucket", Endpoint: "127.0.0.1:1", AccessKey: "a", SecretKey: "s", Region: "here", Insecure: true,
		})
		require.NoError(t, err)
		client, server := net.Pipe()
		defer server.Close()
		s.transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			return &storehttp.ProgressConn{Conn: client, Stall: storehttp.ResponseTimeout}, nil
		}
		put := make(chan error, 1)
		go func() { put <- s.Put(nil, "k", slow{}) }()

		req, err := http.ReadRequest(bufio.NewReader(server))
		require.NoError(t, err)
		n, err := io.Copy(io.Discard, req.Body)
		require.NoError(t, err)
		require.GreaterOrEqual(t, n, slow{}.Size())
		_, err = io.WriteString(server, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
		require.NoError(t, err)
		require.NoError(t, <-put)
	})
}

// slow is a body that takes more than twice the server's response timeout, without a long pause.
type slow struct{}

const slowPieces, slowPiece = 25, 100 << 10

func (slow) Size() int64                { return slowPieces * slowPiece }
func (slow) Open(*host.Scope) io.Reader { return &slowReader{left: slowPieces * slowPiece} }

type slowReader struct{ left int }

func (r *slowReader) Read(p []byte) (int, error) {
	if r.left == 0 {
		return 0, io.EOF
	}
	if r.left%slowPiece == 0 {
		time.Sleep(storehttp.ResponseTimeout / 10)
	}
	n := min(len(p), 1+(r.left-1)%slowPiece)
	r.left -= n
	return n, nil
}
