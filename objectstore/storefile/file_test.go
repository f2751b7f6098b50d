package storefile

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const minimal = "type: s3\nconfig:\n  bucket: b\n  endpoint: h\n"

func TestTheThanosS3TemplateIsAccepted(t *testing.T) {
	raw, err := os.ReadFile("testdata/s3.yaml")
	require.NoError(t, err)
	fill := strings.NewReplacer(` bucket: ""`, " bucket: b", ` endpoint: ""`, " endpoint: h")
	f, err := Parse([]byte(fill.Replace(string(raw))))
	require.NoError(t, err)
	require.True(t, f.S3.SendContentMD5)
	require.Equal(t, 90*time.Second, f.S3.HTTP.IdleConnTimeout)
}

func TestDurationsInGoAndPrometheusSyntax(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"0": 0, "1d": 24 * time.Hour, "'1w'": 168 * time.Hour, "1.5s": 1500 * time.Millisecond, "": 0,
	} {
		f, err := Parse([]byte(minimal + "  http_config:\n    idle_conn_timeout: " + text))
		require.NoError(t, err, text)
		require.Equal(t, want, f.S3.HTTP.IdleConnTimeout, text)
	}
}

var invalid = [][2]string{
	{"", "type is missing"},
	{"config:\n\tbucket: b", "line 2 is indented with a tab"},
	{"type:\u00a0S3\nconfig:", "line 1 has a non-breaking space"},
	{"```yaml\n" + minimal, "Markdown fence on line 1"},
	{minimal + "  http_config: {max_conns_per_host: '9'}", "without quotes"},
	{"type: SWIFT", "must be S3, GCS, AZURE, ALIYUNOSS or FILESYSTEM"},
	{"s3://bucket", "line 1: expected settings"},
	{"type: S3\nbucket: b", `unknown top-level keys ["bucket"]`},
	{minimal + "  prefix: p", "prefix is not a known setting"},
	{minimal + "  sse_config: {typ: SSE-S3}", "line 5: typ is not a known setting"},
	{minimal + "  http_config: {tls_config: {ca: f}}", "line 5: ca is not a known setting"},
	{minimal + "  http_config: {idle_conn_timeout: 90}", "a duration such as 90s"},
	{minimal + "  bucket: c", "already defined"},
	{minimal + "prefix: [a, b]", "line 5: expected one value"},
	{minimal + "  region: {a: b}", "line 5: expected one value"},
	{minimal + "  http_config: {tls_config: {ca_file: $DIR/ca}}", "not expanded"},
	{"type: FILESYSTEM\nconfig: {directory: null}", "directory is missing"},
	{"type: FILESYSTEM\nconfig: {directory: ~}", "directory is missing"},
}

func TestInvalidFilesNameTheCause(t *testing.T) {
	for _, c := range invalid {
		_, err := Parse([]byte(c[0]))
		require.ErrorContains(t, err, c[1])
		require.NotContains(t, err.Error(), "\n")
	}
}

func TestUnknownContentIsRefused(t *testing.T) {
	for extra, want := range map[string]string{
		"Prefix: p": "Prefix", "sse_config: {type: SSE-S3}": "sse_config", "---\nprefix: p": "second YAML document",
	} {
		_, err := Parse([]byte(minimal + extra))
		require.ErrorContains(t, err, want)
	}
}

func TestDirectoryIsCleanedUnlessObjectsExistAtTheOldLocation(t *testing.T) {
	for _, c := range []struct{ configured, clean, old string }{
		{"a/", "a", "a/a"}, {"x//a//", "x/a", "x/a/a"}, {"~/a", "home/a", "~/a"}, {"~/a/", "home/a", "~/a/a"},
		{"./a", "a", "a"}, {"$HOME/a", "home/a", "$HOME/a"},
	} {
		root := t.TempDir()
		t.Chdir(root)
		t.Setenv("HOME", filepath.Join(root, "home"))
		for _, want := range []string{c.clean, c.old} {
			dir, legacy, err := Directory(c.configured)
			require.NoError(t, err)
			require.Equal(t, filepath.Join(root, want), dir)
			require.Equal(t, want != c.clean, legacy)
			require.NoError(t, os.MkdirAll(filepath.Join(c.old, "objects", "objects"), 0o755))
		}
	}
	_, _, err := Directory("~alice/a")
	require.ErrorContains(t, err, "absolute path")
}

func TestFilesInTheHomeDirectory(t *testing.T) {
	t.Setenv("HOME", "/home/a")
	f, err := Parse([]byte(minimal + "  sse_config: {type: SSE-C, encryption_key: ~/key}\n" +
		"  http_config: {tls_config: {ca_file: '${HOME}/ca'}}"))
	require.NoError(t, err)
	require.Equal(t, "/home/a/key", f.S3.SSE.KeyFile)
	require.Equal(t, "/home/a/ca", f.S3.HTTP.TLS.CAFile)
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(minimal))
	for _, c := range invalid {
		f.Add([]byte(c[0]))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		file, err := Parse(raw)
		if err == nil && file.Type != TypeGCS && file.Type != TypeAzure && file.Type != TypeOSS {
			require.NoError(t, file.Validate())
		}
	})
}

func TestOnlyGCSLimitsTheWritesToOneKey(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"type: gcs":   time.Second,
		"type: AZURE": 0,
		"type: S3\nconfig: {bucket: b, endpoint: 'Storage.googleapis.com:443'}": time.Second,
		"type: S3\nconfig: {bucket: b, endpoint: localhost}":                    0,
	} {
		file, err := Parse([]byte(text))
		require.NoError(t, err)
		require.Equal(t, want, file.RewriteInterval(), text)
	}
}
