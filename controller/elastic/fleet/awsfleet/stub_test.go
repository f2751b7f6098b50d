package awsfleet

import (
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
)

const (
	testRegion = "us-east-1"
	testZone   = "us-east-1a"
	testUUID   = "0f5c1a52-3a1e-4b57-9a43-7f0f3cb7a6aa"
	here       = "i-here"
)

var testUse = host.VolumeUse{
	Name: host.SharedVolumes + testUUID, Volume: testUUID, Cluster: "6e1f9d1c-0000-4000-8000-000000000001",
}

// awsEnv points every AWS client at loopback servers. A nil metadata stub disables the metadata client.
func awsEnv(api string, metadata *metadataStub) []string {
	imds, disabled := api, "true"
	if metadata != nil {
		imds, disabled = metadata.url, "false"
	}
	return []string{
		"AWS_ENDPOINT_URL=" + api, "AWS_ENDPOINT_URL_EC2=" + api, "AWS_ENDPOINT_URL_AUTO_SCALING=" + api,
		"AWS_EC2_METADATA_SERVICE_ENDPOINT=" + imds, "AWS_EC2_METADATA_DISABLED=" + disabled,
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_REGION=" + testRegion, "AWS_MAX_ATTEMPTS=1",
		"AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull,
	}
}

// setEnv replaces the AWS settings of this process with awsEnv.
func setEnv(t *testing.T, api string, metadata *metadataStub) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
			t.Setenv(name, "")
		}
	}
	for _, pair := range awsEnv(api, metadata) {
		name, value, _ := strings.Cut(pair, "=")
		t.Setenv(name, value)
	}
}

func openSession(t *testing.T, api string, metadata *metadataStub) *Session {
	t.Helper()
	setEnv(t, api, metadata)
	s, err := Open(t.Context(), metadata != nil)
	require.NoError(t, err)
	return s
}

func newHost(t *testing.T) *oshost.Host {
	h, err := oshost.New(oshost.Config{Data: t.TempDir(), Log: slog.DiscardHandler})
	require.NoError(t, err)
	t.Cleanup(func() { h.Close(nil) })
	return h
}

func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

// serveNothing accepts requests and never responds.
func serveNothing(t *testing.T) string {
	return serve(t, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	})
}

// serveQuery serves the AWS query protocol, one request at a time. respond returns a result's XML or an error code.
func serveQuery(t *testing.T, respond func(action string, form url.Values) (xml, code string)) string {
	var mu sync.Mutex
	return serve(t, func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		action := r.FormValue("Action")
		xml, code := respond(action, r.Form)
		isEC2 := r.FormValue("Version") != "2011-01-01"
		if code == "" {
			if !isEC2 {
				xml = element(action+"Result", xml)
			}
			_, _ = io.WriteString(w, element(action+"Response", xml))
			return
		}
		status := http.StatusBadRequest
		if code == "InternalError" {
			status = http.StatusInternalServerError
		}
		w.WriteHeader(status)
		xml = element("Error", element("Code", code)+element("Message", "stub"))
		if isEC2 {
			_, _ = io.WriteString(w, element("Response", element("Errors", xml)))
		} else {
			_, _ = io.WriteString(w, element("ErrorResponse", xml))
		}
	})
}

func element(name, content string) string { return fmt.Sprintf("<%s>%s</%s>", name, content, name) }

// metadataStub is an instance metadata service that accepts IMDSv2 only.
type metadataStub struct {
	url string

	mu       sync.Mutex
	items    map[string]string
	requests int
	status   int // of every response, if not 0
}

func newMetadataStub(t *testing.T, instance string, more map[string]string) *metadataStub {
	m := &metadataStub{items: map[string]string{
		"instance-id": instance, "placement/availability-zone": testZone, "placement/region": testRegion,
		"instance-life-cycle": "spot", "autoscaling/target-lifecycle-state": "InService",
	}}
	maps.Copy(m.items, more)
	m.url = serve(t, m.respond)
	return m
}

func (m *metadataStub) respond(w http.ResponseWriter, r *http.Request) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.requests++
	value := m.items[strings.TrimPrefix(r.URL.Path, "/latest/meta-data/")]
	switch {
	case m.status != 0:
		w.WriteHeader(m.status)
	case r.Method == http.MethodPut && r.URL.Path == "/latest/api/token":
		w.Header().Set("X-Aws-Ec2-Metadata-Token-Ttl-Seconds", "300")
		_, _ = io.WriteString(w, "token")
	case r.Header.Get("X-Aws-Ec2-Metadata-Token") != "token":
		w.WriteHeader(http.StatusUnauthorized)
	case value == "":
		w.WriteHeader(http.StatusNotFound)
	default:
		_, _ = io.WriteString(w, value)
	}
}

func (m *metadataStub) update(change func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change()
}
