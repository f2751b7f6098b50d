package s3store_test

import (
	"fmt"
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

func TestAFullBucketIsReportedAsOutOfSpace(t *testing.T) {
	for code, status := range map[string]int{
		"XMinioStorageFull": http.StatusInsufficientStorage, "XMinioAdminBucketQuotaExceeded": http.StatusBadRequest,
		"QuotaExceeded": http.StatusForbidden,
	} {
		s := against(t, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			w.WriteHeader(status)
			_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
		})
		err := s.Put(nil, "k", objectstore.BytesBody([]byte("v")))
		require.ErrorIs(t, err, host.ErrNoSpace, code)
		require.NotErrorIs(t, err, objectstore.ErrDenied, code)
	}
}
