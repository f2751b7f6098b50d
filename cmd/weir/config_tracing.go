package main

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/weirmq/weir/host"
	"github.com/weirmq/weir/internal/tracing"
	"github.com/weirmq/weir/internal/tracing/otlp"
	"github.com/weirmq/weir/node"
)

const (
	defaultTraceRatio = "0.001"
	tracesRoute       = "/v1/traces"
	// traceFlushTimeout bounds how long a dead collector delays the exit.
	traceFlushTimeout = 3 * time.Second
)

var headerName = regexp.MustCompile(`^[\w.-]+$`)

// tracingSettings are the server settings for OpenTelemetry traces.
type tracingSettings struct {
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

func (s *tracingSettings) validate(*serverConfig) (err error) {
	if s.url, err = s.collectorURL(); err != nil || s.url == "" && s.sample == "" {
		return err
	}
	if s.ratio, err = s.sampleRatio(); err != nil {
		return err
	}
	return cmp.Or(checkOTLPHeaders("OTEL_EXPORTER_OTLP_HEADERS"), checkOTLPHeaders("OTEL_EXPORTER_OTLP_TRACES_HEADERS"))
}

// checkOTLPHeaders rejects a malformed variable, which the SDK would log with its secrets and then ignore.
func checkOTLPHeaders(variable string) error {
	list := strings.TrimSpace(os.Getenv(variable))
	for header := range strings.SplitSeq(list, ",") {
		name, value, found := strings.Cut(header, "=")
		name = strings.TrimSpace(name)
		_, err := url.PathUnescape(value)
		if list != "" && (!found || err != nil || !headerName.MatchString(name)) {
			return fmt.Errorf("%s: use name=value pairs, separated by commas, with percent-encoded values", variable)
		}
	}
	return nil
}

// collectorURL returns where to post spans, or "" if tracing is off.
func (s *tracingSettings) collectorURL() (string, error) {
	const general, specific = "OTEL_EXPORTER_OTLP_ENDPOINT", "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"
	source, given := "--trace-endpoint", s.endpoint
	if given == "" {
		if source = specific; os.Getenv(source) == "" {
			source = general
		}
		if given = os.Getenv(source); given == "" || !environmentWantsOTLP() {
			return "", nil
		}
	}
	u, err := url.Parse(given)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || u.RawQuery != "" {
		// The value is not shown, because it may hold a password.
		return "", fmt.Errorf("%s: use a URL such as http://localhost:4318, without a query or credentials; "+
			"those belong in OTEL_EXPORTER_OTLP_HEADERS", source)
	}
	if source == general || source != specific && strings.Trim(u.Path, "/") == "" {
		u.Path = strings.TrimSuffix(u.Path, "/") + tracesRoute
	}
	u.Path = cmp.Or(u.Path, "/")
	return u.String(), nil
}

// environmentWantsOTLP reports whether the OTEL_* variables leave trace export over OTLP on.
func environmentWantsOTLP() bool {
	return !strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true") &&
		strings.Contains(cmp.Or(os.Getenv("OTEL_TRACES_EXPORTER"), "otlp"), "otlp")
}

func (s *tracingSettings) sampleRatio() (float64, error) {
	source, given := "--trace-sample", s.sample
	if given == "" {
		// Kafka requests carry no trace context, so a parent-based sampler equals its root sampler.
		switch sampler := os.Getenv("OTEL_TRACES_SAMPLER"); strings.TrimPrefix(sampler, "parentbased_") {
		case "always_on":
			return 1, nil
		case "always_off":
			return 0, nil
		case "", "traceidratio":
			source, given = "OTEL_TRACES_SAMPLER_ARG", cmp.Or(os.Getenv("OTEL_TRACES_SAMPLER_ARG"), defaultTraceRatio)
		default:
			return 0, fmt.Errorf("OTEL_TRACES_SAMPLER %q is not supported; use traceidratio, or set --trace-sample", sampler)
		}
	}
	number, percent := strings.CutSuffix(given, "%")
	ratio, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if percent {
		ratio /= 100
	}
	if err != nil || !(ratio >= 0 && ratio <= 1) {
		return 0, fmt.Errorf("%s %q: use a number from 0 to 1, or a percentage such as 1%%", source, given)
	}
	return ratio, nil
}

func (s *tracingSettings) apply(h host.Host, _ *serverConfig, cfg *node.Config) (err error) {
	if s.url == "" || s.ratio == 0 {
		return nil
	}
	s.log = h.Log()
	if cmp.Or(os.Getenv("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"), os.Getenv("OTEL_EXPORTER_OTLP_PROTOCOL")) == "grpc" {
		s.log.Warn("OTLP over gRPC is not supported; using HTTP, which collectors usually serve on port 4318")
	}
	s.exporter, err = otlp.New(context.Background(), otlp.Config{URL: s.url, Version: version, Log: s.log})
	if err != nil {
		return err
	}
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
