package nethttp

import (
	"bufio"
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/httpwire"
)

const pipelined = "POST http://q:1/a%20b?c HTTP/1.1\r\nHost: other\r\nTransfer-Encoding: chunked\r\n\r\n" +
	"2\r\nab\r\n0\r\n\r\n" +
	"GET /next HTTP/1.0\nx-mns-prefix: p\n\n"

func TestRequestsAreReadInTurn(t *testing.T) {
	from := bufio.NewReader(iotest.OneByteReader(strings.NewReader(pipelined)))
	first, err := Framing{}.ReadRequest(from)
	require.NoError(t, err)
	body, err := io.ReadAll(first.Body)
	require.NoError(t, err)
	require.Equal(t, []string{"/a%20b?c", "q:1", "ab"}, []string{first.Target, first.Host, string(body)})
	require.EqualValues(t, -1, first.Length)
	require.False(t, first.Close)

	second, err := Framing{}.ReadRequest(from)
	require.NoError(t, err)
	require.Equal(t, "p", second.Header.Get("X-Mns-Prefix"))
	require.True(t, second.Close)
}

func TestBadHeadsAreRefused(t *testing.T) {
	const line = "POST / HTTP/1.1\r\n"
	for head, want := range map[string]string{
		"\x16\x03\x01":                                          "needs TLS",
		"PRI * HTTP/2.0\r\n\r\n":                                "only HTTP/1.1",
		line + "Content-Length : 5\r\n\r\n":                     "space",
		line + "Content-Length: 1\r\nContent-Length: 2\r\n\r\n": "multiple Content-Length",
		line + strings.Repeat("A: b\r\n", headLinesMax):         "100 lines",
		line + "A: " + strings.Repeat("b", 4096):                "4096 bytes",
		line:                                                    "EOF",
	} {
		_, err := Framing{}.ReadRequest(bufio.NewReader(strings.NewReader(head)))
		require.ErrorContains(t, err, want)
	}
}

func TestResponsesAreHTTP(t *testing.T) {
	sent := &httpwire.Response{Status: 404, Header: []httpwire.Field{{Name: "x-a", Value: "b"}}, Body: []byte("no")}
	sent.Close = true
	wire := append(Framing{}.AppendHead(nil, sent), sent.Body...)
	got, err := http.ReadResponse(bufio.NewReader(bytes.NewReader(wire)), nil)
	require.NoError(t, err)
	require.Equal(t, []string{"404 Not Found", "b"}, []string{got.Status, got.Header.Get("X-A")})
	require.EqualValues(t, 2, got.ContentLength)
	require.True(t, got.Close)
	require.Equal(t, "HTTP/1.1 204 No Content\r\n\r\n", string(Framing{}.AppendHead(nil, &httpwire.Response{Status: 204})))
}

func FuzzReadRequest(f *testing.F) {
	f.Add([]byte(pipelined))
	f.Fuzz(func(t *testing.T, wire []byte) {
		r, err := Framing{}.ReadRequest(bufio.NewReader(bytes.NewReader(wire)))
		if err != nil {
			return
		}
		body, err := io.ReadAll(r.Body)
		if err == nil && r.Length >= 0 {
			require.Len(t, body, int(r.Length))
		}
		require.LessOrEqual(t, len(r.Header), headLinesMax+1)
	})
}
