package thanosstore

import (
	"bytes"
	"crypto/md5"
	"encoding/base64"
	"io"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/objectstore"
)

func TestAnAzureUploadIsOnePutBlobWithAChecksum(t *testing.T) {
	for _, size := range []int{0, 100, 7 << 20} {
		content := bytes.Repeat([]byte{'x'}, size)
		sum := md5.Sum(content)
		var requests, conditional atomic.Int32
		s := azureAt(t, serve(t, func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			if r.Header.Get("If-None-Match") == "*" {
				conditional.Add(1)
			}
			got, err := io.ReadAll(r.Body)
			assert.NoError(t, err)
			assert.Equal(t, sum, md5.Sum(got))
			assert.EqualValues(t, size, r.ContentLength)
			assert.Equal(t, "BlockBlob", r.Header.Get("X-Ms-Blob-Type"))
			assert.Equal(t, base64.StdEncoding.EncodeToString(sum[:]), r.Header.Get("Content-MD5"))
			w.WriteHeader(http.StatusCreated)
		}))
		require.NoError(t, s.Put(nil, "k", objectstore.BytesBody(content)))
		require.Zero(t, conditional.Load())
		require.NoError(t, s.PutIfAbsent(nil, "k", objectstore.BytesBody(content)))
		require.EqualValues(t, 1, conditional.Load())
		require.EqualValues(t, 2, requests.Load())
	}
}
