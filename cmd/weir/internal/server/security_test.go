package server

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/cost/costfile"
	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
)

// applySecurity returns the log of the security settings on a command line. It opens no socket.
func applySecurity(t *testing.T, args string) (string, error) {
	c, err := settings(t, "", strings.Fields("--objstore-config store.yaml "+args)...)
	if err != nil {
		return "", err
	}
	h, log := loggingHost(t)
	cfg := node.Default(memoryMin)
	c.cluster(&cfg)
	err = c.security.apply(h, &c, &cfg)
	return log.text(), err
}

func TestBadSecuritySettings(t *testing.T) {
	const member = "--cluster-listen 127.0.0.1:9192 "
	files := tlstest.NewCA(t, "cluster").Issue("node")
	secured, foreign := member+clitest.ClusterTLSArgs(files), tlstest.NewCA(t, "foreign").File
	for args, want := range map[string]string{
		clitest.ClusterTLSArgs(files):                             "only in cluster mode",
		member + "--cluster-tls-ca ca.pem":                        "requires all of",
		member + "--cluster-tls-mode accept":                      "requires --cluster-tls-cert",
		secured + "--cluster-tls-mode optional":                   "must be accept, prefer or require",
		secured + "--cluster-tls-ca " + foreign:                   "other nodes would reject",
		secured + "--cluster-tls-server-name other.test":          "not other.test",
		member + "--gossip-key a --gossip-key-file b":             "mutually exclusive",
		member + "--gossip-key-file " + clitest.SecretFile(t, ""): "the file is empty",
		"--http-tls-cert cert.pem":                                "must be set together",
		"--http-token short":                                      "must be 16 to 4096",
		"--http-token a --http-token-file b":                      "mutually exclusive",
	} {
		_, err := applySecurity(t, args)
		require.ErrorContains(t, err, want, args)
	}
}

func TestSecurityWarnings(t *testing.T) {
	const (
		local = "--cluster-listen localhost:9192 "
		wide  = "--cluster-listen :9192 --cluster-advertise n.test:9192 "
		token = " --http-token " + clitest.PlantedSecret
	)
	files, clients := tlstest.NewCA(t, "cluster").Issue("node"), tlstest.NewCA(t, "clients").Issue("broker")
	keyed := clitest.ClusterTLSArgs(files) + "--gossip-key-file " + clitest.SecretFile(t, clitest.PlantedSecret)
	kafka := fmt.Sprintf(" --tls-cert %s --tls-key %s --tls-client-ca ", clients.Cert, clients.Key)
	for args, want := range map[string][]string{
		"":                                nil,
		local + "--http [::1]:1":          nil,
		wide + keyed:                      nil,
		wide + keyed + kafka + clients.CA: nil,
		local + keyed + kafka + files.CA:  nil,
		"--http 0.0.0.0:1":                nil,
		"--http 0.0.0.0:1" + token:        {"token travels unencrypted"},
		"--http :1 --http-tls-cert c --http-tls-key k" + token: nil,
	} {
		log, err := applySecurity(t, args)
		require.NoError(t, err, args)
		require.Equal(t, len(want), strings.Count(log, "level=WARN"), "%s\n%s", args, log)
		for _, text := range want {
			require.Contains(t, log, text, args)
		}
	}
	_, err := applySecurity(t, wide+keyed+kafka+files.CA)
	require.ErrorContains(t, err, "give the cluster a CA of its own")
	_, err = applySecurity(t, wide+keyed+kafka+files.CA+" --allow-anonymous=cluster")
	require.NoError(t, err)
}

func TestHTTPToken(t *testing.T) {
	h, _ := loggingHost(t)
	file := clitest.SecretFile(t, clitest.PlantedSecret)
	server := &http.Server{Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})}
	require.NoError(t, httpSecuritySettings{tokenFile: file}.secure(server, h.Log()))
	allowed := func(path string, authorize func(*http.Request)) bool {
		r, w := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
		authorize(r)
		server.Handler.ServeHTTP(w, r)
		require.Equal(t, w.Code != http.StatusOK, strings.HasPrefix(w.Header().Get("WWW-Authenticate"), "Basic"))
		return w.Code == http.StatusOK
	}
	bearer := func(token string) func(*http.Request) {
		return func(r *http.Request) { r.Header.Set("Authorization", "Bearer "+token) }
	}
	for path, open := range map[string]bool{
		"/readyz": true, "/livez?verbose": true, "/": false, "/metrics": false, "/usage": false,
		"/debug/pprof/cmdline": false, "/readyz/../metrics": false,
		"/login": true, "/console/app.js": true, "/console/user/session": true, "/console/api/topics": false,
		"/console/user/../api/topics": false, "/console/user/%2e%2e%2fapi%2ftopics": false, "/console/": false,
	} {
		require.Equal(t, open, allowed(path, func(*http.Request) {}), path)
		require.Equal(t, open, allowed(path, bearer(clitest.PlantedSecret[1:])), path)
		require.Equal(t, open, allowed(path, func(r *http.Request) { r.SetBasicAuth(clitest.PlantedSecret, "") }), path)
		require.True(t, allowed(path, bearer(clitest.PlantedSecret)), path)
		require.True(t, allowed(path, func(r *http.Request) { r.SetBasicAuth("anyone", clitest.PlantedSecret) }), path)
	}

	guard := server.Handler.(*tokenGuard)
	rotate := func(token string) {
		require.NoError(t, os.WriteFile(file, []byte(token), 0o600))
		guard.checked = time.Time{}
	}
	rotate("")
	require.False(t, allowed("/", bearer("")))
	require.True(t, allowed("/", bearer(clitest.PlantedSecret)), "an empty file keeps the previous token")
	rotate(clitest.PlantedSecret + "2")
	require.False(t, allowed("/", bearer(clitest.PlantedSecret)))
	require.True(t, allowed("/", bearer(clitest.PlantedSecret+"2")))
}

func TestHTTPClientAgainstTLSAndAToken(t *testing.T) {
	h, _ := loggingHost(t)
	files, token := tlstest.NewCA(t, "ca").Issue("node"), clitest.SecretFile(t, clitest.PlantedSecret)
	security := httpSecuritySettings{files: files, tokenFile: token}
	side, err := startHTTP("127.0.0.1:0", security, costfile.USDPrices(), h.Log(), func() *node.Node { return nil })
	require.NoError(t, err)
	defer side.stop()
	addr := side.listener.Addr().String()
	for want, target := range map[string]cli.HTTPTarget{
		"token is missing or wrong": {Addr: addr, CA: files.CA},
		"check --http-tls-ca":       {Addr: "https://" + addr, CA: tlstest.NewCA(t, "foreign").File},
		"use https://":              {Addr: addr},
	} {
		_, err := target.Get(t.Context(), UsagePath)
		require.ErrorContains(t, err, want)
	}
	resp, err := cli.HTTPTarget{Addr: addr, CA: files.CA, TokenFile: token}.Get(t.Context(), "/debug/pprof/cmdline")
	require.NoError(t, err)
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, errors.Join(err, resp.Body.Close()))
	require.True(t, strings.HasPrefix(string(body), os.Args[0]))
}

func TestErrorsRepeatNoSecret(t *testing.T) {
	const s = clitest.PlantedSecret
	member := "server --cluster-listen 127.0.0.1:1 --objstore-config store.yaml --upload-age 1ms "
	for _, args := range []string{
		"--gossip-key " + s + "!", "--gossip-key-file " + s, "--gossip-key= " + s, "-gossip-key=" + s, "--gosip-key=" + s,
		"--http-token " + clitest.PlantedPrefix, "--http-token-file " + s,
		"--config " + clitest.SecretFile(t, s), "--config " + clitest.SecretFile(t, "http-token: *"+s),
		"--config " + clitest.SecretFile(t, "{http-token:"+s+"}"),
	} {
		out, err := runWeir(strings.Fields(member + args)...)
		require.Error(t, err, args)
		require.NotContains(t, err.Error(), "--upload-age", args)
		require.NotContains(t, out+err.Error(), clitest.PlantedPrefix, args)
	}
	const s3 = "type: S3\nconfig:\n  bucket: b\n"
	for _, file := range []string{
		s, s3 + "  secret_key: *" + s, s3 + "  insecure: " + s, s3 + "  secret_key: !!int " + s,
		s3 + "  endpoint: https://id:" + s + "@localhost", "type: S3\nconfig: " + s,
		"type: S3\nconfig: {bucket: b, endpoint: localhost, secret_key:" + s + "}",
		"{type: FILESYSTEM, config: {directory: d}, secret_key:" + s + "}",
	} {
		h, log := loggingHost(t)
		_, err := readStoreFile(h, clitest.SecretFile(t, file))
		require.Error(t, err, file)
		require.NotContains(t, log.text()+err.Error(), clitest.PlantedPrefix, file)
	}
}
