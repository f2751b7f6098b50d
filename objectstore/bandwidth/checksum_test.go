package bandwidth

import (
	"hash/crc32"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storehttp"
)

var _ objectstore.BatchDeleter = (*limitedStore)(nil)

func TestAChecksumPassIsNotCharged(t *testing.T) {
	content, sum := []byte("content"), crc32.NewIEEE()
	body := pacedBody{Body: objectstore.BytesBody(content)} // has no limiter, so a charged read panics
	require.NoError(t, storehttp.Checksum(nil, body, sum))
	require.Equal(t, crc32.ChecksumIEEE(content), sum.Sum32())
}
