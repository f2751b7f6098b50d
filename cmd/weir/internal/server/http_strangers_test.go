package server

import (
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/internal/httpwire/nethttp"
)

// withHeaders sets the headers of a text such as "Host=a Origin=http://b".
func withHeaders(r *http.Request, headers string) *http.Request {
	for field := range strings.FieldsSeq(headers) {
		name, value, _ := strings.Cut(field, "=")
		if name == "Host" {
			r.Host = value
		} else {
			r.Header.Set(name, value)
		}
	}
	return r
}

func TestHTTPPortTellsOperatorsFromStrangers(t *testing.T) {
	const (
		local, wide = "127.0.0.1:9644", ":9644"
		link        = "Sec-Fetch-Site=cross-site Sec-Fetch-Dest=document"
		bearer      = "Authorization=token"
	)
	none, allowed := httpSecuritySettings{}, httpSecuritySettings{anonymous: true}
	token := httpSecuritySettings{token: clitest.PlantedSecret}
	for _, test := range []struct {
		addr                 string
		settings             httpSecuritySettings
		paths, headers, want string
	}{
		{local, none, "/ /metrics /usage /debug/pprof/heap", "", "operator"},
		{local, none, "/ /console/api/topics /usage /status /debug/pprof/heap", "Host=news.example", "Forbidden"},
		{local, allowed, "/usage", "Host=news.example", "Forbidden"},
		{local, none, "/metrics /readyz /login", "Host=host.docker.internal", "stranger"},
		{local, none, "/ /login /metrics", link, "operator"},
		{local, none, "/usage /debug/pprof/profile /console/user/records", link, "Forbidden"},
		{local, none, "/ /metrics", "Sec-Fetch-Site=cross-site Sec-Fetch-Dest=iframe", "Forbidden"},
		{local, none, "/metrics /usage", "Origin=http://localhost:3000", "Forbidden"},
		{wide, none, "/ /console/api/topics /usage /status /debug/pprof/cmdline /metrics/../usage", "", "Forbidden"},
		{wide, none, "/metrics /readyz /livez /login /console/app.js /console/user/session", "", "stranger"},
		{wide, allowed, "/ /metrics /usage", "Host=weir.example", "operator"},
		{wide, allowed, "/usage", "Origin=http://news.example", "Forbidden"},
		{wide, token, "/readyz /login", "", "stranger"},
		{wide, token, "/metrics /usage", "", "Unauthorized"},
		{wide, token, "/metrics /usage /readyz", bearer, "operator"},
		{local, token, "/usage", bearer + " Host=proxy.example", "operator"},
	} {
		var got string
		routes := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			got = map[bool]string{true: "stranger", false: "operator"}[isStranger(r)]
		})
		server := &http.Server{Handler: test.settings.guard(test.addr, routes)}
		require.NoError(t, test.settings.secure(server, slog.New(slog.DiscardHandler)))
		for path := range strings.FieldsSeq(test.paths) {
			r := withHeaders(httptest.NewRequest(http.MethodGet, "http://localhost:9644"+path, nil), test.headers)
			if strings.Contains(test.headers, bearer) {
				r.SetBasicAuth("", clitest.PlantedSecret)
			}
			w := httptest.NewRecorder()
			server.Handler.ServeHTTP(w, r)
			if w.Code != http.StatusOK {
				got = http.StatusText(w.Code)
			}
			assert.Equal(t, test.want, got, "%s%s %s", test.addr, path, test.headers)
		}
	}
}

func TestStrangersSeeNoNames(t *testing.T) {
	n := clitest.StartNode(t, func(*node.Config) {})
	lag := prometheus.NewGaugeVec(prometheus.GaugeOpts{Name: "lag"}, []string{"group", "topic", "type"})
	lag.WithLabelValues("layoffs", "payroll", "classic").Set(7)
	lag.WithLabelValues("layoffs", "bonuses", "classic").Set(8)
	lag.WithLabelValues(otherLabel, otherLabel, "classic").Set(9)
	registry := prometheus.NewRegistry()
	registry.MustRegister(lag)
	mux := http.NewServeMux()
	mux.Handle(metricsPath, metricsHandler(registry, func() *node.Node { return n }))
	mux.HandleFunc("/readyz", func(w http.ResponseWriter, r *http.Request) {
		writeProbe(w, r, true, "ready", []health.Problem{{Cause: health.QueueStalled, Message: "payroll waits"}})
	})
	for path, want := range map[string]string{
		"/readyz":   "^ready\nqueue_stalled\n$",
		metricsPath: `topic="\(other\)".* 9\n(lag\{group="hidden-\w{16}",topic="hidden-\w{16}",type="classic"\} [78]\n){2}$`,
	} {
		r := httptest.NewRequest(http.MethodGet, path, nil)
		stranger, operator := httptest.NewRecorder(), httptest.NewRecorder()
		mux.ServeHTTP(stranger, asStranger(r))
		mux.ServeHTTP(operator, r)
		assert.Regexp(t, want, stranger.Body.String())
		assert.Contains(t, operator.Body.String(), "payroll")
	}
	assert.NotEqual(t, aliasOf("payroll", "one"), aliasOf("bonuses", "one"))
	assert.NotEqual(t, aliasOf("payroll", "one"), aliasOf("payroll", "another"))
}

func TestEveryMetricLabelIsPrivateOrPublic(t *testing.T) {
	public := strings.Fields("cause class currency direction error item key listener name op path peer_zone protocol " +
		"quota reason result source state store_zone task type")
	page, err := os.ReadFile("../../../../docs/reference/metrics.md")
	require.NoError(t, err)
	for _, labels := range clitest.Submatches("(?m)^\\| `weir_\\w+` \\| \\w+ \\| ([\\w, ]+) \\|", string(page)) {
		assert.Subset(t, append(public, privateLabels...), strings.Split(labels, ", "),
			"if clients choose the values of a new label, add it to privateLabels")
	}
}

func TestWebPagesCannotUseTheOtherProtocols(t *testing.T) {
	n := clitest.StartNode(t, func(cfg *node.Config) {
		open := []broker.Listener{{Listen: "127.0.0.1:0"}}
		l := &cfg.Listeners
		l.SQS, l.MNS, l.MQTT, l.AMQPManagement = open, open, open, open
		l.HTTP = nethttp.Framing{}
		l.MQTTOrigins = []string{"http://localhost:3000"}
	})
	const webSocket = "Upgrade=websocket Connection=Upgrade Sec-WebSocket-Version=13 Sec-WebSocket-Key=a " +
		"Sec-WebSocket-Protocol=mqtt User-Agent=Mozilla/5.0 "
	addresses := map[string]string{}
	for _, e := range n.Broker().Endpoints() {
		addresses[e.Protocol] = e.Addr
	}
	for _, port := range []struct{ protocol, method, path, headers string }{
		{"SQS", "GET", "/?Action=ListQueues", ""},
		{"SQS", "POST", "/", "X-Amz-Target=AmazonSQS.ListQueues Content-Type=application/x-amz-json-1.0 "},
		{"MNS", "GET", "/queues", ""},
		{"AMQP-management", "GET", "/api/definitions", ""},
		{"MQTT", "GET", "/", webSocket},
	} {
		for headers, allowed := range map[string]bool{
			"": true, "Host=localhost": true, "Host=news.example": false, "Origin=http://news.example": false,
			"Sec-Fetch-Site=cross-site": false, "Host=news.example Origin=http://news.example": false,
			"Origin=http://localhost:3000": port.protocol == "MQTT",
		} {
			var body io.Reader
			if port.method == "POST" {
				body = strings.NewReader("{}")
			}
			r, err := http.NewRequestWithContext(t.Context(), port.method, "http://"+addresses[port.protocol]+port.path, body)
			require.NoError(t, err)
			transport := &http.Transport{}
			response, err := transport.RoundTrip(withHeaders(r, port.headers+headers))
			require.NoError(t, err)
			require.NoError(t, response.Body.Close())
			transport.CloseIdleConnections()
			want := map[bool][]int{true: {http.StatusOK, http.StatusSwitchingProtocols}, false: {http.StatusForbidden}}
			assert.Contains(t, want[allowed], response.StatusCode, "%s %s", port.protocol, headers)
		}
	}
}
