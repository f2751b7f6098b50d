package server

import (
	"cmp"
	"log/slog"
	"net/url"
	"os"
	"regexp"
	"strings"
)

const (
	otelEndpoint       = "OTEL_EXPORTER_OTLP_ENDPOINT"
	otelTracesEndpoint = "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"

	collectorURLForm = "the URL of an OTLP/HTTP collector, such as http://localhost:4318, without a query or " +
		"credentials; those belong in OTEL_EXPORTER_OTLP_HEADERS"
	ratioForm = "a number from 0 to 1, or a percentage such as 1%"
	pairsForm = "name=value pairs, separated by commas, with percent-encoded values"
)

// otelRule says which values weir supports in some OTEL_* variables.
type otelRule struct {
	names     string // a pattern for what follows OTEL_
	supported func(value string) bool
	expected  string
}

// otelRules cover the variables that weir or the SDK reads. The SDK would panic on a negative queue size, and log
// malformed headers with their secrets.
var otelRules = []otelRule{
	{`EXPORTER_OTLP_(TRACES_)?ENDPOINT`, isCollectorURL, collectorURLForm},
	{`EXPORTER_OTLP_(TRACES_)?PROTOCOL`, matches(`http/(protobuf|json)`),
		"http/protobuf or http/json; weir uses HTTP, which collectors usually serve on port 4318"},
	{`EXPORTER_OTLP_(TRACES_)?HEADERS`, isPairs(`[\w.-]+`), pairsForm},
	{`RESOURCE_ATTRIBUTES`, isPairs(`.+`), pairsForm},
	{`EXPORTER_OTLP_(TRACES_)?COMPRESSION`, matches(`gzip|none`), "gzip or none"},
	{`EXPORTER_OTLP_(TRACES_)?TIMEOUT|BSP_EXPORT_TIMEOUT`, matches(`\d{1,10}`), "a number of milliseconds"},
	{`BSP_SCHEDULE_DELAY`, matches(`[1-9]\d{0,9}`), "a positive number of milliseconds"},
	{`BSP_MAX_(QUEUE|EXPORT_BATCH)_SIZE`, matches(`[1-9]\d{0,6}`), "a number from 1 to 9999999"},
	{`(SPAN_|EVENT_|LINK_|ATTRIBUTE_)\w+_LIMIT`, matches(`-?\d{1,10}`), "a whole number"},
	{`TRACES_SAMPLER`, matches(`(?i)(parentbased_)?(always_on|always_off|traceidratio)`),
		"always_on, always_off or traceidratio, optionally after parentbased_"},
	{`TRACES_SAMPLER_ARG`, isRatio, ratioForm},
	{`SDK_DISABLED|EXPORTER_OTLP_(TRACES_)?INSECURE`, matches(`(?i)true|false`), "true or false"},
}

func otelValue(name string) string { return strings.TrimSpace(os.Getenv(name)) }

// environmentWantsOTLP reports whether the OTEL_* variables name a collector and leave trace export over OTLP on.
func environmentWantsOTLP(log *slog.Logger) bool {
	exporters := strings.ToLower(cmp.Or(otelValue("OTEL_TRACES_EXPORTER"), "otlp"))
	if strings.EqualFold(otelValue("OTEL_SDK_DISABLED"), "true") || exporters == "none" {
		return false
	}
	if !strings.Contains(exporters, "otlp") {
		log.Warn("tracing is off, because weir has no such exporter", "name", "OTEL_TRACES_EXPORTER", "expected", "otlp")
		return false
	}
	return otelValue(otelEndpoint) != "" || otelValue(otelTracesEndpoint) != ""
}

// dropUnsupportedOTELVariables warns of each variable that breaks otelRules, and unsets it, because the SDK reads the
// environment itself. Values are not logged, because they may hold secrets.
func dropUnsupportedOTELVariables(log *slog.Logger) {
	for _, rule := range otelRules {
		applies := matches("OTEL_(" + rule.names + ")")
		for _, variable := range os.Environ() {
			name, _, _ := strings.Cut(variable, "=")
			if value := otelValue(name); applies(name) && value != "" && !rule.supported(value) {
				log.Warn("ignoring an OpenTelemetry variable with an unsupported value", "name", name, "expected", rule.expected)
				_ = os.Unsetenv(name) // it does not fail on Unix
			}
		}
	}
}

// matches returns a test of whether a whole string matches the pattern.
func matches(pattern string) func(string) bool {
	return regexp.MustCompile("^(?:" + pattern + ")$").MatchString
}

func isCollectorURL(value string) bool {
	u, err := url.Parse(value)
	return err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" && u.User == nil && u.RawQuery == ""
}

func isRatio(value string) bool {
	_, ok := parseRatio(value)
	return ok
}

// isPairs returns a test for pairsForm with names that match a pattern.
func isPairs(namePattern string) func(string) bool {
	isName := matches(namePattern)
	return func(list string) bool {
		for pair := range strings.SplitSeq(list, ",") {
			name, value, found := strings.Cut(pair, "=")
			if _, err := url.PathUnescape(value); err != nil || !found || !isName(strings.TrimSpace(name)) {
				return false
			}
		}
		return true
	}
}
