package clusterinit

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
)

const (
	day    = 24 * time.Hour
	bucket = "type: S3\nconfig: {bucket: b, endpoint: '127.0.0.1:1', access_key: k, secret_key: s}\n"
)

// options has the store, unless that is "".
func options(t *testing.T, hosts, store string) Options {
	o := Options{
		Dir: filepath.Join(t.TempDir(), "new", "cluster"), Hosts: strings.Fields(hosts), ValidFor: 30 * day,
		Now:        time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC),
		CheckCloud: func(*storefile.File) (objectstore.TLSConfig, error) { return objectstore.TLSConfig{}, nil },
	}
	if store != "" {
		o.Store = filepath.Join(t.TempDir(), "store.yaml")
		require.NoError(t, os.WriteFile(o.Store, []byte(store), 0o600))
	}
	return o
}

// contents returns the files below dir by their relative paths.
func contents(t *testing.T, dir string) map[string]string {
	files := map[string]string{}
	require.NoError(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		data, err := os.ReadFile(filepath.Join(dir, path))
		files[path] = string(data)
		return err
	}))
	return files
}

// layout lists the Kafka addresses, with a star for each controller.
func layout(nodes []Node) string {
	return strings.Join(addresses(nodes, func(n Node) string {
		if n.Controller {
			return n.Kafka() + "*"
		}
		return n.Kafka()
	}), " ")
}

func TestHostsGetPortsRolesAndAWAL(t *testing.T) {
	for hosts, want := range map[string]string{
		"a":                          "volume a:9092*",
		"a,B.Example.":               "object a:9092* b.example:9092",
		"localhost 127.0.0.2 ::1":    "volume localhost:9092* 127.0.0.2:9093* [::1]:9093*",
		"127.0.0.2:80 127.0.0.3:80":  "volume 127.0.0.2:80* 127.0.0.3:80",
		"a a:9092 a:9193":            "volume a:9094* a:9092* a:9193*",
		"a a b b c":                  "object a:9092* a:9093 b:9092* b:9093 c:9092*",
		"[fd00::1] [FD00:0::2]:7000": "object [fd00::1]:9092* [fd00::2]:7000",
	} {
		c, err := plan(options(t, hosts, bucket))
		require.NoError(t, err, hosts)
		require.Equal(t, want, c.WAL+" "+layout(c.nodes))
	}
}

func TestARefusalWritesNothing(t *testing.T) {
	for _, c := range []struct {
		hosts, store string
		change       func(*Options)
		want         string
	}{
		{"", "", nil, "name the host"},
		{"a b c", "", nil, "--objstore-config"},
		{"a b", "type: FILESYSTEM\nconfig: {directory: /x}", nil, "one machine only"},
		{"a", "type: FILESYSTEM\nconfig: {directory: x}", nil, "relative path"},
		{"a", bucket + "prefx: a", nil, "prefx"},
		{"a localhost", bucket, nil, "loopback"},
		{"a:9092 a:9192", "", nil, "needs a port of node 1"},
		{"a:0", "", nil, "the port must be"},
		{"a:65000", "", nil, "the port must be"},
		{"0.0.0.0", "", nil, "reach the node"},
		{"fe80::1%eth0", "", nil, "reach the node"},
		{"10.0.0.256", "", nil, "expected a DNS name"},
		{"3", "", nil, "expected a DNS name"},
		{"*.example", "", nil, "expected a DNS name"},
		{"https://a", "", nil, "without a scheme"},
		{strings.Repeat("a ", 1000), "", nil, "limit of 999"},
		{"a a a", "", func(o *Options) { o.Controllers = 2 }, "odd number from 1 to 3"},
		{"a a a", "", func(o *Options) { o.Controllers = 5 }, "odd number from 1 to 3"},
		{"a", "", func(o *Options) { o.WAL = "disk" }, "--wal"},
		{"a", "", func(o *Options) { o.ValidFor = 0 }, "--valid-for"},
		{"a", "", func(o *Options) { o.ValidFor = caValidity + day }, "before the CA expires"},
		{"a", "", func(o *Options) { o.Dir += "/$X" }, "--dir"},
	} {
		o := options(t, c.hosts, c.store)
		parent := filepath.Dir(o.Dir)
		if c.change != nil {
			c.change(&o)
		}
		_, err := Create(o)
		require.ErrorContains(t, err, c.want, c.hosts)
		require.NoDirExists(t, parent)
	}
}

func TestEachKeyIsInOnePlaceAndSecretsArePrivate(t *testing.T) {
	o := options(t, "a.example 10.0.0.2 fd00::3", bucket)
	result, err := Create(o)
	require.NoError(t, err)
	files := contents(t, o.Dir)
	keys := map[string]string{}
	for path, data := range files {
		secret := strings.Contains(data, "PRIVATE KEY")
		if secret {
			require.Empty(t, keys[data], "%s is a copy", path)
			keys[data] = path
		}
		for _, name := range sharedFiles {
			secret = secret || strings.Contains(data, strings.TrimSpace(files["ca/"+name]))
		}
		info, err := os.Stat(filepath.Join(o.Dir, path))
		require.NoError(t, err)
		require.True(t, !secret || info.Mode() == 0o600, "%s has mode %s", path, info.Mode())
	}
	require.Len(t, keys, 5, "the CA, three nodes and the administrator")
	for _, n := range result.Nodes {
		require.NoError(t, verify(files["client/ca.crt"], files, n, o.Now))
		require.NotContains(t, files[n.Name()+"/weir.yaml"], o.Dir, "the directory could not be moved")
	}

	_, err = Create(o)
	require.ErrorContains(t, err, "overwrites nothing")
	require.Equal(t, files, contents(t, o.Dir))
}

func verify(ca string, files map[string]string, n Node, at time.Time) error {
	pair, err := tls.X509KeyPair([]byte(files[n.Name()+"/node.crt"]), []byte(files[n.Name()+"/node.key"]))
	if err != nil {
		return fmt.Errorf("%s: %w", n.Name(), err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(ca))
	_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: n.Host, CurrentTime: at})
	return err
}

func TestAddAndRenewNeedOnlyTheCADirectory(t *testing.T) {
	o := options(t, "a", bucket)
	created, err := Create(o)
	require.NoError(t, err)
	first := contents(t, o.Dir)
	require.NoError(t, os.RemoveAll(filepath.Join(o.Dir, "node-1")))
	require.NoError(t, os.RemoveAll(filepath.Join(o.Dir, "client")))

	// The last directory is taken, so the others must be removed again.
	o.Hosts, o.Controllers = []string{"a", "b", "c"}, 3
	obstacle := filepath.Join(o.Dir, "node-4")
	require.NoError(t, os.WriteFile(obstacle, []byte("mine"), 0o600))
	before := contents(t, o.Dir)
	_, err = Add(o)
	require.ErrorIs(t, err, fs.ErrExist)
	require.Equal(t, before, contents(t, o.Dir))
	require.NoError(t, os.Remove(obstacle))

	added, err := Add(o)
	require.NoError(t, err)
	require.Equal(t, "a:9093 b:9092* c:9092*", layout(added.Nodes))
	files := contents(t, o.Dir)
	for _, name := range sharedFiles {
		require.Equal(t, first["node-1/"+name], files["node-4/"+name])
	}

	o.Now = o.Now.Add(31 * day)
	require.ErrorContains(t, verify(first["ca/ca.crt"], files, added.Nodes[0], o.Now), "expired")
	renewed, err := Renew(o)
	require.NoError(t, err)
	for _, n := range append(created.Nodes, added.Nodes...) {
		require.NoError(t, verify(first["ca/ca.crt"], contents(t, renewed.Dir), n, o.Now))
	}
}

func TestAClusterWithoutABucketStaysOnItsMachine(t *testing.T) {
	o := options(t, "a", "")
	_, err := Add(o)
	require.ErrorContains(t, err, "set --dir")
	_, err = Create(o)
	require.NoError(t, err)
	o.Hosts = []string{"b"}
	_, err = Add(o)
	require.ErrorContains(t, err, "one machine only")
}

func TestDoubtfulLayoutsGetAWarning(t *testing.T) {
	remote := strings.Replace(bucket, "127.0.0.1:1", "s3.example", 1)
	for _, c := range []struct{ hosts, store, want string }{
		{"a b c", remote, "^$"},
		{"a a a", bucket, "^$"},
		{"a b", remote, "stops while a is down"},
		{"a b b", remote, "stops while b is down"},
		{"a b c", bucket, "loopback address"},
	} {
		result, err := Create(options(t, c.hosts, c.store))
		require.NoError(t, err)
		require.Regexp(t, c.want, strings.Join(result.Warnings, "\n"), c.hosts)
	}
}

func TestASingleNodeWithABucketKeepsItsWALInItsDirectory(t *testing.T) {
	o := options(t, "a", bucket)
	_, err := Create(o)
	require.NoError(t, err)
	require.NotContains(t, contents(t, o.Dir)["node-1/weir.yaml"], SharedDir)
}

func TestRenewSkipsNoNode(t *testing.T) {
	o := options(t, "a b c", bucket)
	_, err := Create(o)
	require.NoError(t, err)
	require.NoError(t, os.Remove(filepath.Join(o.Dir, CADir, "node-2.json")))
	_, err = Renew(o)
	require.ErrorContains(t, err, "lacks node-2.json")
}

func TestEveryNodeNamesTheBrokersAtWhichClientsBootstrap(t *testing.T) {
	o := options(t, "a b c d", bucket)
	_, err := Create(o)
	require.NoError(t, err)
	o.Hosts = []string{"e", "f"}
	o.Controllers = 5 // the clients' files do not change, so neither may the setting
	_, err = Add(o)
	require.NoError(t, err)

	files := contents(t, o.Dir)
	require.Contains(t, files["client/java.properties"], "\nbootstrap.servers=a:9092,b:9092,c:9092\n")
	require.Contains(t, files["client/java.properties"], "\nrequest.timeout.ms=5000\n")
	require.Contains(t, files["client/librdkafka.properties"], "\nsocket.timeout.ms=5000\n")
	for _, node := range []string{"node-1", "node-4", "node-6"} {
		require.Contains(t, files[node+"/"+ConfigFile], "\nbootstrap-brokers: [1, 2, 3]\n", node)
	}
}
