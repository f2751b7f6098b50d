package server

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
)

func TestErrorsOfAnS3URLNameItsParametersAndVariables(t *testing.T) {
	clitest.InNewDirectory(t)
	t.Setenv("AWS_ACCESS_KEY_ID", "id")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	refusing := func(start func(http.Handler) *httptest.Server, status int, code string) string {
		server := start(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(status)
			_, _ = fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code) // the test fails if it is lost
		}))
		t.Cleanup(server.Close)
		return server.URL
	}
	plain := refusing(httptest.NewServer, http.StatusNotFound, "NoSuchBucket")
	h := clitest.Host(t, t.TempDir(), t.TempDir())
	for _, c := range []struct{ endpoint, bundle, want string }{
		{plain, "", "check its name in the URL"},
		{refusing(httptest.NewServer, http.StatusForbidden, "SignatureDoesNotMatch"), "", "check AWS_ACCESS_KEY_ID"},
		{refusing(httptest.NewServer, http.StatusBadRequest, "InvalidRegion"), "", "check ?region= or AWS_REGION"},
		{refusing(httptest.NewTLSServer, http.StatusOK, ""), "", "set AWS_CA_BUNDLE"},
		{strings.TrimPrefix(plain, "http://"), "", "AWS_ENDPOINT_URL with http://"},
		{plain, filepath.Join(t.TempDir(), "missing"), "AWS_CA_BUNDLE: "},
	} {
		environment := map[string]string{"AWS_CA_BUNDLE": c.bundle}
		file, err := storefile.ParseURL("s3://logs?region=here&endpoint="+c.endpoint,
			func(name string) string { return environment[name] })
		require.NoError(t, err)
		store, err := Clouds{}.buildStore(h.Root(), h, file)
		if err == nil {
			_, err = objectstore.List(h.Root(), store, "", "", 1)
		}
		require.ErrorContains(t, err, c.want)
		require.NotRegexp(t, "access_key|insecure|http_config", err.Error())
	}
}
