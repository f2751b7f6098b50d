package profile

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

const sample = `broker: [A.example:9092, "[2001:db8::1]:9092", "localhost:9093"]
tls-ca: ca.crt
user: admin
password-file: /secrets/admin
cluster: a.example:9192, b.example:9192
cluster-tls-cert: admin.crt
cluster-tls-key: admin.key
http: https://a.example:9644
http-tls-ca: ca.crt
http-token-file: token
`

func parseSample(t *testing.T) *Profile {
	p, err := parse("p.yaml", "/p", []byte(sample))
	require.NoError(t, err)
	return p
}

func TestListsOnlyItsOwnAddresses(t *testing.T) {
	p := parseSample(t)
	for _, c := range []struct {
		port    Port
		address string
		want    bool
	}{
		{Kafka, "a.example:9092", true},
		{Kafka, "a.example", true},
		{Kafka, "[2001:DB8:0::1]:9092, 127.0.0.1:9093", true},
		{Kafka, "a.example:9093", false},
		{Kafka, "a.example:9092,other:9092", false},
		{Kafka, "a.example:9192", false},
		{Kafka, "", false},
		{Cluster, "b.example:9192", true},
		{HTTP, "a.example:9644", true},
		{HTTP, "https://a.example:9644/", true},
		{HTTP, "http://a.example:9644", false},
		{HTTP, "https://a.example:9644@other:9644", false},
	} {
		require.Equal(t, c.want, p.Lists(c.port, c.address), "%s %s", c.port, c.address)
	}
}

func TestGivenCredentialsAreNotMixedWithTheProfiles(t *testing.T) {
	p := parseSample(t)
	type values = map[string]string
	for _, c := range []struct {
		port        Port
		given, want values
	}{
		{Kafka, nil, values{"tls-ca": "/p/ca.crt", "user": "admin", "password-file": "/secrets/admin"}},
		{Kafka, values{"user": "alice"}, values{"tls-ca": "/p/ca.crt"}},
		{Kafka, values{"token-file": "t", "tls-ca": "c"}, values{}},
		{Kafka, values{Password: "x", "tls": "false"}, values{"user": "admin"}},
		{Cluster, values{"cluster-tls-cert": "c"}, values{}},
		{HTTP, values{HTTPToken: "t"}, values{"http-tls-ca": "/p/ca.crt"}},
	} {
		require.Equal(t, c.want, p.Fill(c.port, func(name string) (string, bool) {
			value, given := c.given[name]
			return value, given
		}), c.given)
	}
}

func TestMistakesNameTheirLineAndNoSecret(t *testing.T) {
	for text, want := range map[string]string{
		"broker: a:1\npassword: hunter2": `p.yaml:2: unknown key "password"`,
		"broker: a:1\npassword:hunter2":  "p.yaml:2: invalid YAML",
		"hunter2":                        "expected a client profile",
		"cluster: a":                     "p.yaml:1: cluster: expected host:port",
		"broker: a:1;b:1":                "expected host:port",
		"broker: {a: 1}":                 "expected text",
		"user: a\nuser: b":               "already set",
		"tls: maybe":                     "true or false",
		"tls-ca: $DIR/ca.crt":            "not expanded",
		"":                               "empty",
	} {
		path := filepath.Join(t.TempDir(), "p.yaml")
		require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
		_, err := Load(path)
		require.ErrorContains(t, err, want, text)
		require.NotContains(t, err.Error(), "hunter2")
	}
}

func TestFindPrefersTheNameAndThenTheWorkingDirectory(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CONFIG_HOME", "")
	write := func(path string) string {
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, []byte("broker: a:1\npassword-file: secret"), 0o600))
		return path
	}
	find := func(name string) string {
		p, err := Find(name)
		require.NoError(t, err)
		if p == nil {
			return ""
		}
		return p.Path
	}
	require.Empty(t, find(""))
	home := write(filepath.Join(os.Getenv("HOME"), ".config/weir/profile.yaml"))
	require.Equal(t, home, find(""))
	local := write("weir-cluster/client/profile.yaml")
	require.Equal(t, local, find(""))
	require.Equal(t, home, find(filepath.Dir(home)))
	require.Empty(t, find(None))
	_, err := Find("missing")
	require.ErrorContains(t, err, "no profile at missing")

	require.NoError(t, os.Symlink(home, "weir-cluster/client/secret"))
	_, err = Find("")
	require.ErrorContains(t, err, "password-file is outside its directory")

	require.NoError(t, os.Chmod(local, 0o644)) // as Git checks it out
	_, err = Find("")
	require.ErrorContains(t, err, "not private")
	require.Equal(t, local, find(DefaultDir))

	require.NoError(t, os.RemoveAll(DefaultDir))
	require.NoError(t, os.Symlink(DefaultDir, DefaultDir)) // not even root can read it
	_, err = Find("")
	require.ErrorContains(t, err, "read the profile")
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(sample))
	f.Fuzz(func(t *testing.T, data []byte) {
		p, err := parse("p.yaml", "/p", data)
		if err != nil {
			return
		}
		for _, port := range Ports {
			for _, address := range p.Addresses(port) {
				require.True(t, p.Lists(port, address), address)
			}
		}
	})
}
