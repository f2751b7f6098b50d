package clusterinit

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func textOf(t *testing.T, path ...string) string {
	data, err := os.ReadFile(filepath.Join(path...))
	require.NoError(t, err)
	return string(data)
}

func TestAnApplicationGetsTheAdministratorsFilesWithoutTheirSecrets(t *testing.T) {
	root := t.TempDir()
	_, err := Create(Options{
		Dir: root, Hosts: []string{"a=localhost", "b=localhost", "c=localhost", "a=localhost"}, Size: "small",
		Now: time.Now(), ValidFor: 90 * 24 * time.Hour,
	})
	require.NoError(t, err)
	admin, app := filepath.Join(root, "client"), filepath.Join(t.TempDir(), "app")
	originals := map[string]string{}
	for _, name := range []string{javaFile, librdkafkaFile, producerFile} {
		originals[name] = textOf(t, admin, name)
		require.NoError(t, os.WriteFile(filepath.Join(admin, name), []byte(originals[name]+"ssl.key.password=x\n"), 0o600))
	}
	withKey := filepath.Join(t.TempDir(), "ca.pem")
	require.NoError(t, os.WriteFile(withKey, []byte(textOf(t, root, CADir, "ca.key")+textOf(t, admin, "ca.crt")), 0o600))

	files, err := WriteClient(app, Login{
		User: "app", Brokers: "localhost:9095", Mechanism: "SCRAM-SHA-256", TLS: true, CAFile: withKey,
		Profile: filepath.Join(admin, "profile.yaml"),
	})
	require.NoError(t, err)
	require.True(t, files.Tuned)
	require.Equal(t, textOf(t, admin, "ca.crt"), textOf(t, app, "ca.crt"))
	asApp := strings.NewReplacer(adminAdvice, "", strings.TrimSpace(textOf(t, admin, passwordFile)), files.Password,
		admin, app, adminUser, "app")
	for name, original := range originals {
		require.Equal(t, asApp.Replace(original), textOf(t, app, name))
		info, err := os.Stat(filepath.Join(app, name))
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode())
	}
}

func TestClientFilesFollowTheListener(t *testing.T) {
	for _, c := range []struct {
		login Login
		want  string
	}{
		{Login{Mechanism: "PLAIN"}, `SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n.*plain.PlainLoginModule .*;\n$`},
		{Login{Mechanism: "SCRAM-SHA-256", TLS: true}, `SASL_SSL\nsasl.mechanism=SCRAM-SHA-256\n.*ScramLoginModule .*;\n$`},
	} {
		dir := t.TempDir()
		c.login.User = "app"
		c.login.Brokers = "a:1, b:2"
		files, err := WriteClient(dir, c.login)
		require.NoError(t, err)
		require.False(t, files.Tuned)
		require.Regexp(t, "bootstrap.servers=a:1,b:2\nsecurity.protocol="+c.want, textOf(t, dir, javaFile))
		require.NotContains(t, textOf(t, dir, producerFile), "ssl.ca.location")
	}
}
