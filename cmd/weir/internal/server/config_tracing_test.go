package server

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
)

func TestTracingSettings(t *testing.T) {
	const base, general = "http://127.0.0.1:4318", "OTEL_EXPORTER_OTLP_ENDPOINT=http://127.0.0.1:4318"
	const traces = base + "/v1/traces"
	for _, c := range []struct {
		name, endpoint, sample, env string
		url                         string
		ratio                       float64
		err, warning                string
	}{
		{name: "off"},
		{name: "flag", endpoint: base, url: base + "/v1/traces", ratio: 0.001},
		{name: "flags win", endpoint: base + "/x", sample: "5%", env: "OTEL_SDK_DISABLED=true OTEL_TRACES_SAMPLER=always_on",
			url: base + "/x", ratio: 0.05},
		{name: "general", env: general + "/otlp/ OTEL_TRACES_SAMPLER_ARG=0.5", url: base + "/otlp/v1/traces", ratio: 0.5},
		{name: "specific", url: base + "/", ratio: 1,
			env: general + "/x OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=" + base + " OTEL_TRACES_SAMPLER=parentbased_always_on"},
		{name: "disabled", env: general + " OTEL_SDK_DISABLED=true"},
		{name: "no exporter", env: general + " OTEL_TRACES_EXPORTER=none"},
		{name: "no scheme", endpoint: "localhost:4318", err: "--trace-endpoint"},
		{name: "password", endpoint: "http://a:secret@127.0.0.1", err: "--trace-endpoint"},
		{name: "ratio", sample: "5", err: "--trace-sample"},
		{name: "sampler", env: general + " OTEL_TRACES_SAMPLER=xray", url: traces, ratio: 0.001, warning: "_SAMPLER "},
		{name: "sampler case", env: general + " OTEL_TRACES_SAMPLER=ALWAYS_ON", url: traces, ratio: 1},
		{name: "argument", env: general + " OTEL_TRACES_SAMPLER_ARG=7", url: traces, ratio: 0.001, warning: "_ARG"},
		{name: "headers", env: general + " OTEL_EXPORTER_OTLP_HEADERS=key:secret", url: traces, ratio: 0.001,
			warning: "_HEADERS"},
		{name: "attributes", env: general + " OTEL_RESOURCE_ATTRIBUTES=a", url: traces, ratio: 0.001, warning: "_ATTRIB"},
		{name: "queue", env: general + " OTEL_BSP_MAX_QUEUE_SIZE=-1", url: traces, ratio: 0.001, warning: "_QUEUE"},
		{name: "protocol", env: general + " OTEL_EXPORTER_OTLP_PROTOCOL=grpc", url: traces, ratio: 0.001, warning: "4318"},
		{name: "gRPC", env: "OTEL_EXPORTER_OTLP_ENDPOINT=127.0.0.1:4317", ratio: 0.001, warning: "_ENDPOINT"},
		{name: "credentials", env: "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=grpc://a:secret@127.0.0.1", ratio: 0.001,
			warning: "_ENDPOINT"},
		{name: "exporter", env: general + " OTEL_TRACES_EXPORTER=zipkin", warning: "OTEL_TRACES_EXPORTER"},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, inherited := range os.Environ() {
				if name, _, _ := strings.Cut(inherited, "="); strings.HasPrefix(name, "OTEL_") {
					t.Setenv(name, "")
				}
			}
			for variable := range strings.FieldsSeq(c.env) {
				name, value, _ := strings.Cut(variable, "=")
				t.Setenv(name, value)
			}
			s := tracingSettings{endpoint: c.endpoint, sample: c.sample}
			if err := s.validate(nil); c.err != "" {
				require.ErrorContains(t, err, c.err)
				require.NotContains(t, err.Error(), "secret")
			} else {
				require.NoError(t, err)
				h, log := loggingHost(t)
				require.NoError(t, s.apply(h, nil, &node.Config{}))
				s.close()
				require.Contains(t, log.text(), c.warning)
				require.Equal(t, c.warning != "", strings.Contains(log.text(), "WARN"), log.text())
				require.NotContains(t, log.text(), "secret")
				require.Equal(t, c.url, s.url)
				require.Equal(t, c.ratio, s.ratio)
			}
		})
	}
}
