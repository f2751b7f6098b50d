package badstore

import (
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// Reply is the raw response of a server that gives it to every request.
type Reply struct {
	Status  int
	Headers string // each ends with CRLF
	Body    string
}

// ServeHTTP writes exactly the reply. A ResponseWriter would add the headers that it lacks.
func (r *Reply) ServeHTTP(w http.ResponseWriter, request *http.Request) {
	_, _ = io.Copy(io.Discard, request.Body) // the client is tested, not the server
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	_, _ = fmt.Fprintf(conn, "HTTP/1.1 %d Status\r\nConnection: close\r\n%s\r\n%s", r.Status, r.Headers, r.Body)
	_ = conn.Close()
}

// MalformedReplies returns successful responses that lack headers or fields, or have impossible values.
func MalformedReplies() []Reply {
	const modified = "ETag: \"1\"\r\nLast-Modified: Mon, 02 Jan 2006 15:04:05 GMT\r\n"
	var replies []Reply
	for _, status := range []int{http.StatusOK, http.StatusCreated, http.StatusPartialContent} {
		for _, headers := range []string{
			"",
			modified,
			"Content-Length: 4\r\n",
			modified + "Content-Length: 9223372036854775807\r\n",
			modified + "Content-Range: bytes\r\n",
			modified + "Content-Range: bytes 9-1/-5\r\n",
			modified + "Content-Range: bytes 0-3/*\r\nContent-Length: 4\r\n",
		} {
			replies = append(replies, Reply{status, headers, "ab"})
		}
	}
	for _, body := range []string{
		"", "null", "{}", `{"size":"-1"}`, `{"size":"18446744073709551615"}`, `{"items":[null]}`, `{"items":[{}]}`,
		`{"items":[{"name":"k","size":"18446744073709551615"}]}`,
		"<EnumerationResults/>", "<EnumerationResults><Blobs><Blob/></Blobs></EnumerationResults>",
		"<ListBucketResult><IsTruncated>true</IsTruncated></ListBucketResult>",
		"<ListBucketResult><Contents><Key>k</Key><Size>-1</Size></Contents></ListBucketResult>",
		"<DeleteResult><Deleted/><Error/></DeleteResult>",
	} {
		replies = append(replies, Reply{http.StatusOK, modified, body})
	}
	return replies
}

// Survives makes every kind of call to a store whose server is broken. The calls may fail, but must not return a
// negative size, on which a caller would panic.
func Survives(sc *host.Scope, store objectstore.Store) error {
	const key = "k"
	body := objectstore.BytesBody([]byte("abcd"))
	_ = store.Put(sc, key, body)
	_ = store.PutIfAbsent(sc, key, body)
	_ = store.Delete(sc, key)
	_, _ = objectstore.DeleteBatch(sc, store, []string{key})
	_, _ = objectstore.ReadAll(sc, store, key)
	for _, off := range []int64{0, 1, -4} {
		_ = store.GetRange(sc, key, off, make([]byte, 4))
	}
	objects, _ := objectstore.List(sc, store, "", "", 10)
	info, err := store.Head(sc, key)
	if err == nil {
		objects = append(objects, info)
	}
	for _, info := range objects {
		if info.Size < 0 {
			return errors.New("an object has a negative size")
		}
	}
	return nil
}
