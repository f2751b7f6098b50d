package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/schema"
	"github.com/weirmq/weir/internal/schema/schematest"
	"github.com/weirmq/weir/internal/security/tlsnet"
)

func parseHTTPSettings(t *testing.T, line string) *httpSecuritySettings {
	var s httpSecuritySettings
	f := pflag.NewFlagSet("server", pflag.ContinueOnError)
	s.flags(f)
	require.NoError(t, f.Parse(strings.Fields(line)))
	return &s
}

func TestRegistrySettingsAreNeverIgnored(t *testing.T) {
	const registry = "--schema-registry http://127.0.0.1:1"
	for _, c := range []struct{ line, http, want string }{
		{"--schema-registry-tenants shop", "127.0.0.1:0", "needs --schema-registry"},
		{"--schema-registry-tls-ca ca.crt", "127.0.0.1:0", "need its URL"},
		{registry + " --http-read-only", "127.0.0.1:0", "does not show"},
		{registry, "", "does not show"},
	} {
		assert.ErrorContains(t, parseHTTPSettings(t, c.line).validate(c.http), c.want, c.line)
	}
}

func TestTheRegistrysSecretFollowsItsFile(t *testing.T) {
	registry, file := schematest.Start(t), filepath.Join(t.TempDir(), "token")
	require.NoError(t, os.WriteFile(file, []byte("old\n"), 0o600))
	settings := parseHTTPSettings(t, "--schema-registry "+registry.URL+" --schema-registry-token-file "+file)
	schemas, err := settings.schemas.open(nil)
	require.NoError(t, err)
	for i, c := range []struct{ content, sent string }{{"old", "old"}, {"new", "new"}, {"", "new"}} {
		require.NoError(t, os.WriteFile(file, []byte(c.content), 0o600))
		_, err := schemas.Registry.Encoder(t.Context(), schema.Choice{Schema: "avro-string-value"})
		require.NoError(t, err)
		require.Equal(t, "Bearer "+c.sent, registry.Requests()[i].Header.Get("Authorization"))
	}
}

func TestConsoleURL(t *testing.T) {
	secure := httpSecuritySettings{files: tlsnet.Files{Cert: "c"}, advertised: "a.example.com"}
	assert.Equal(t, "http://127.0.0.1:7", consoleURL("127.0.0.1:0", 7, httpSecuritySettings{}))
	assert.Equal(t, "http://localhost:7", consoleURL(":7", 7, httpSecuritySettings{}))
	assert.Equal(t, "https://[::1]:7", consoleURL("[::1]:7", 7, secure))
	assert.Equal(t, "https://a.example.com:7", consoleURL("0.0.0.0:7", 7, secure))
}
