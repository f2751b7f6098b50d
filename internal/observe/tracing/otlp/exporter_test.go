package otlp

import (
	"context"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/weirmq/weir/internal/observe/tracing"
)

func exportTo(t *testing.T, receiver http.HandlerFunc) *Exporter {
	server := httptest.NewServer(receiver)
	t.Cleanup(server.Close)
	e, err := New(t.Context(), Config{URL: server.URL + "/v1/traces", Version: "1", Log: slog.New(slog.DiscardHandler)})
	require.NoError(t, err)
	return e
}

func TestCloseFlushesSpansToTheCollector(t *testing.T) {
	t.Setenv("OTEL_SERVICE_NAME", "east")
	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "authorization=Bearer%20abc")
	received := make(chan *tracepb.ResourceSpans, 1)
	e := exportTo(t, func(_ http.ResponseWriter, r *http.Request) {
		var req collector.ExportTraceServiceRequest
		body, _ := io.ReadAll(r.Body)
		assert.NoError(t, proto.Unmarshal(body, &req))
		assert.Equal(t, "Bearer abc", r.Header.Get("Authorization"))
		received <- req.GetResourceSpans()[0]
	})
	at := time.Unix(100, 0)
	root := e.Export(tracing.Span{Name: "Produce", Start: at, End: at.Add(5), Error: "failed \xff",
		Attributes: []slog.Attr{slog.String("client", "a\xff"), slog.Int("bytes", 7)}})
	e.Export(tracing.Span{Name: "upload", Parent: root, Start: at, End: at})
	require.NoError(t, e.Close(t.Context()))

	require.Len(t, received, 1)
	got := <-received
	assert.Contains(t, got.GetResource().String(), `"east"`)
	parent, child := got.GetScopeSpans()[0].GetSpans()[0], got.GetScopeSpans()[0].GetSpans()[1]
	assert.EqualValues(t, 100e9+5, parent.GetEndTimeUnixNano())
	assert.Equal(t, tracepb.Status_STATUS_CODE_ERROR, parent.GetStatus().GetCode())
	assert.Equal(t, "a\uFFFD", parent.GetAttributes()[0].GetValue().GetStringValue())
	assert.EqualValues(t, 7, parent.GetAttributes()[1].GetValue().GetIntValue())
	assert.Equal(t, parent.GetTraceId(), child.GetTraceId())
	assert.Equal(t, parent.GetSpanId(), child.GetParentSpanId())
}

func TestAStalledCollectorDropsSpansInsteadOfBlocking(t *testing.T) {
	resume, spans := make(chan struct{}), make(chan int, 100)
	e := exportTo(t, func(_ http.ResponseWriter, r *http.Request) {
		<-resume
		var req collector.ExportTraceServiceRequest
		body, _ := io.ReadAll(r.Body)
		assert.NoError(t, proto.Unmarshal(body, &req))
		spans <- len(req.GetResourceSpans()[0].GetScopeSpans()[0].GetSpans())
	})
	for range 20_000 {
		e.Export(tracing.Span{Name: "Produce"})
	}
	close(resume)
	require.NoError(t, e.Close(context.Background()))
	total := 0
	for len(spans) > 0 {
		total += <-spans
	}
	assert.GreaterOrEqual(t, total, 2048)
	assert.LessOrEqual(t, total, 2048+512, "the queue and one batch")
}
