package s3store_test

import (
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/badstore"
)

func TestNoMalformedResponseCausesAPanic(t *testing.T) {
	var reply atomic.Pointer[badstore.Reply]
	s := against(t, func(w http.ResponseWriter, r *http.Request) { reply.Load().ServeHTTP(w, r) })
	for _, r := range badstore.MalformedReplies() {
		reply.Store(&r)
		require.NoError(t, badstore.Survives(nil, s), "%+v", r)
	}
}

func TestAnEmptyPageIsOneRequestAndHasTheTokenOfTheNext(t *testing.T) {
	s := against(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintf(w, "<ListBucketResult><IsTruncated>true</IsTruncated>"+
			"<NextContinuationToken>%sx</NextContinuationToken></ListBucketResult>", r.URL.Query().Get("continuation-token"))
	})
	page, err := s.List(nil, objectstore.Query{Token: "a", Limit: 10})
	require.NoError(t, err)
	require.Equal(t, objectstore.Page{Next: "ax"}, page)
}
