package server

import (
	"bytes"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/security/tlsnet"
)

func TestListenersFromFlagsFileAndEnvironment(t *testing.T) {
	const (
		external = "external://0.0.0.0:9094?protocol=sasl_ssl&mechanisms=plain+SCRAM-SHA-512&client-auth=none"
		internal = "SSL://10.0.0.1:9095?advertise=b1:19095&cert=c2&key=k2"
		common   = "advertise: b1.example:9092\ntls-cert: c\ntls-key: k\ntls-client-ca: ca\nlistener-name: apps\n"
	)
	want := []listenerSpec{
		{"APPS", "127.0.0.1:9092", "b1.example:9092", "SSL", tlsnet.Files{Cert: "c", Key: "k", CA: "ca"}, "required",
			"", nil, nil, "kafka"},
		{"EXTERNAL", "0.0.0.0:9094", "b1.example:9094", "SASL_SSL", tlsnet.Files{Cert: "c", Key: "k"}, "none",
			"", []string{"PLAIN", "SCRAM-SHA-512"}, nil, "kafka-external"},
		{"SSL", "10.0.0.1:9095", "b1:19095", "SSL", tlsnet.Files{Cert: "c2", Key: "k2", CA: "ca"}, "required",
			"", []string{}, nil, "kafka-ssl"},
	}
	check := func(c serverConfig, err error) {
		t.Helper()
		require.NoError(t, err)
		require.Equal(t, want, c.listeners.specs)
	}
	check(settings(t, common, "--listener", external, "--listener", internal))
	check(settings(t, common+"listener:\n- "+external+"\n- "+internal+"\n"))
	t.Setenv("WEIR_LISTENER", external+", "+internal)
	check(settings(t, common))
}

func TestInvalidListenerSettings(t *testing.T) {
	for args, want := range map[string]string{
		"--tls-cert c":      "needs a certificate and its key",
		"--tls-client-ca c": "needs a certificate and its key",
		"--tls-cert c --tls-key k --tls-client-auth required":   "needs their CA",
		"--tls-cert c --tls-key k --tls-client-auth sometimes":  "required, optional or none",
		"--sasl-mechanisms GSSAPI":                              "unknown SASL mechanism",
		"--sasl-mechanisms OAUTHBEARER --sasl-oauth-jwks f":     "--sasl-oauth-issuer",
		"--sasl-oauth-jwks f":                                   "no listener offers OAUTHBEARER",
		"--sasl-bootstrap-user admin":                           "no listener offers PLAIN or SCRAM",
		"--mqtt-allowed-origins https://a.test":                 "only with --mqtt-listen",
		"--mqtt-allowed-origins a.test":                         "expected a scheme and a host",
		"--sasl-max-session 1ms":                                "at least 1s",
		"--listener-name SASL_SSL":                              "cannot have the protocol PLAINTEXT",
		"--listener localhost:9094":                             "expected NAME://host:port",
		"--listener OUT://localhost:9094":                       "add the option protocol=",
		"--listener PLAINTEXT://localhost:9094":                 "another listener is named PLAINTEXT",
		"--listener SASL_PLAINTEXT://localhost":                 "expected host:port",
		"--listener SSL://localhost:9094":                       "needs a certificate and its key",
		"--listener SSL://localhost:9094?clientca=f":            `option "clientca"`,
		"--listener SASL_PLAINTEXT://:1?cert=c&key=k":           "has no TLS",
		"--listener SASL_PLAINTEXT://:1?advertise=0.0.0.0:1":    "that clients can reach",
		"--listener A://:1?protocol=PLAINTEXT&mechanisms=PLAIN": "has no SASL",
	} {
		_, err := settings(t, "", strings.Fields(args)...)
		require.ErrorContains(t, err, want, args)
	}
}

func TestKeysOfTokensNeedHTTPSOffLoopback(t *testing.T) {
	const oauth = "--sasl-mechanisms OAUTHBEARER --sasl-oauth-issuer i --sasl-oauth-audience a --sasl-oauth-jwks "
	for source, refused := range map[string]bool{
		"http://id.test/keys": true, "HTTP://id.test/keys": true, "http://localhost@id.test/": true,
		"https://id.test/keys": false, "http://localhost:8080/keys": false, "keys.json": false,
	} {
		_, err := settings(t, "", strings.Fields(oauth+source)...)
		require.Equal(t, refused, err != nil, "%s: %v", source, err)
	}
}

func TestListenerWarnings(t *testing.T) {
	const open, tls = "--listen 0.0.0.0:9092 --advertise b1:9092 ", "--tls-cert c --tls-key k "
	for args, want := range map[string]string{
		"":                                       "",
		"--sasl-mechanisms PLAIN":                "",
		open:                                     "",
		open + tls + "--tls-client-ca ca":        "",
		open + tls + "--sasl-mechanisms PLAIN":   "",
		open + "--sasl-mechanisms SCRAM-SHA-256": "",
		open + "--sasl-mechanisms SCRAM-SHA-256,PLAIN": "without encryption",
	} {
		c, err := settings(t, "", strings.Fields(args)...)
		require.NoError(t, err)
		var log bytes.Buffer
		c.listeners.specs[0].warn(slog.New(slog.NewTextHandler(&log, nil)))
		require.Equal(t, want == "", log.Len() == 0, args)
		require.Contains(t, log.String(), want, args)
	}
}

func TestBootstrapPasswordSources(t *testing.T) {
	s := saslSettings{bootstrapUser: "admin"}
	t.Setenv(cli.BootstrapPasswordEnv, "")
	_, err := s.bootstrapPassword()
	require.ErrorContains(t, err, "needs a password")

	t.Setenv(cli.BootstrapPasswordEnv, "from the environment")
	password, err := s.bootstrapPassword()
	require.NoError(t, err)
	require.Equal(t, "from the environment", password)

	s.passwordFile = filepath.Join(t.TempDir(), "hunter2")
	_, err = s.bootstrapPassword()
	require.Error(t, err)
	require.NotContains(t, err.Error(), "hunter2")
	require.NoError(t, os.WriteFile(s.passwordFile, []byte("from a file\r\n"), 0o600))
	password, err = s.bootstrapPassword()
	require.NoError(t, err)
	require.Equal(t, "from a file", password)
}
