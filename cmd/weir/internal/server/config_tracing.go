package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/observe/tracing"
	"github.com/weirmq/weir/internal/observe/tracing/otlp"
)

const (
	defaultTraceRatio = "0.001"
	tracesRoute       = "/v1/traces"
	// traceFlushTimeout bounds how long a dead collector delays the exit.
	traceFlushTimeout = 3 * time.Second
)

// tracingSettings are the server settings for OpenTelemetry traces.
type tracingSettings struct {
	optionalSteps

	version string // of this build, which the exporter reports

	endpoint, sample string // as given

	url   string // "" = tracing is off
	ratio float64

	exporter *otlp.Exporter
	log      *slog.Logger
}

func (s *tracingSettings) flags(f *pflag.FlagSet) {
	f.StringVar(&s.endpoint, "trace-endpoint", "", "URL of an OTLP/HTTP collector, such as http://localhost:4318 "+
		"(default: $OTEL_EXPORTER_OTLP_ENDPOINT, or no tracing)")
	f.StringVar(&s.sample, "trace-sample", "", "share of produce and fetch requests to trace, such as 0.01 or 1% "+
		"(default: $OTEL_TRACES_SAMPLER_ARG, or "+defaultTraceRatio+")")
}

// validate checks the flags. OTEL_* variables are often set for every program on a machine, so the OpenTelemetry
// specification forbids failing because of them; resolve warns instead.
func (s *tracingSettings) validate(*serverConfig) error {
	if s.endpoint != "" && !isCollectorURL(s.endpoint) {
		// The value is not shown, because it may hold a password.
		return errors.New("--trace-endpoint: use " + collectorURLForm)
	}
	if s.sample != "" && !isRatio(s.sample) {
		return fmt.Errorf("--trace-sample %q: use %s", s.sample, ratioForm)
	}
	return nil
}

// resolve sets url and ratio from the flags and the environment.
func (s *tracingSettings) resolve(log *slog.Logger) {
	if s.endpoint == "" && !environmentWantsOTLP(log) {
		return
	}
	dropUnsupportedOTELVariables(log)
	s.url = s.collectorURL()
	s.ratio = s.sampleRatio()
}

// collectorURL returns where to post spans, or "" if tracing is off.
func (s *tracingSettings) collectorURL() string {
	given := cmp.Or(s.endpoint, otelValue(otelTracesEndpoint), otelValue(otelEndpoint))
	u, err := url.Parse(given)
	if given == "" || err != nil {
		return ""
	}
	// OTEL_EXPORTER_OTLP_ENDPOINT is a base URL, which always gets the route for traces. --trace-endpoint gets it only if
	// it has no path, and OTEL_EXPORTER_OTLP_TRACES_ENDPOINT is used as it is.
	isBase := s.endpoint == "" && otelValue(otelTracesEndpoint) == ""
	if isBase || s.endpoint != "" && strings.Trim(u.Path, "/") == "" {
		u.Path = strings.TrimSuffix(u.Path, "/") + tracesRoute
	}
	u.Path = cmp.Or(u.Path, "/")
	return u.String()
}

func (s *tracingSettings) sampleRatio() float64 {
	if s.sample == "" {
		// Kafka requests carry no trace context, so a parent-based sampler equals its root sampler.
		switch strings.TrimPrefix(strings.ToLower(otelValue("OTEL_TRACES_SAMPLER")), "parentbased_") {
		case "always_on":
			return 1
		case "always_off":
			return 0
		}
	}
	ratio, _ := parseRatio(cmp.Or(s.sample, otelValue("OTEL_TRACES_SAMPLER_ARG"), defaultTraceRatio)) // all are checked
	return ratio
}

func parseRatio(given string) (ratio float64, ok bool) {
	number, percent := strings.CutSuffix(given, "%")
	ratio, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if percent {
		ratio /= 100
	}
	return ratio, err == nil && ratio >= 0 && ratio <= 1
}

func (s *tracingSettings) apply(h host.Host, _ *serverConfig, cfg *node.Config) error {
	s.log = h.Log()
	s.resolve(s.log)
	if s.url == "" || s.ratio == 0 {
		return nil
	}
	exporter, err := otlp.New(context.Background(), otlp.Config{URL: s.url, Version: s.version, Log: s.log})
	if err != nil { // such as a certificate for an endpoint without TLS
		s.log.Warn("tracing is off; check the OTEL_ variables", "error", err)
		return nil
	}
	s.exporter = exporter
	cfg.Telemetry.Traces = tracing.NewRecorder(h, s.exporter, s.ratio)
	s.log.Info("exporting traces", "url", s.url, "sample", s.ratio)
	return nil
}

// close sends the queued spans.
func (s *tracingSettings) close() {
	if s.exporter == nil {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), traceFlushTimeout)
	defer cancel()
	if err := s.exporter.Close(ctx); err != nil {
		s.log.Warn("failed to flush traces", "error", err)
	}
}
