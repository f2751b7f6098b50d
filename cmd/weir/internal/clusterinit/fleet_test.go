package clusterinit

import (
	"crypto/tls"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func fleetOptions(t *testing.T) Options {
	o := options(t, "x=a y=b z=c", "type: S3\nconfig: {bucket: b, endpoint: s3.example.com}\n")
	o.Routing = true
	o.Fleet = Fleet{Max: 6, SpotGroups: "x=s1,y=s2,z=s3", OnDemandGroups: "x=d1,y=d2,z=d3", Domain: "ec2.internal"}
	return o
}

func TestControllersScaleAFleetThatSharesOneDirectory(t *testing.T) {
	o := fleetOptions(t)
	result, err := Create(o)
	require.NoError(t, err)
	require.Empty(t, result.Warnings)
	require.Equal(t, "--listen IP:9092 --advertise NAME.ec2.internal:9092 --cluster-listen IP:9192 --http IP:9644",
		result.FleetFlags)

	o.Fleet = Fleet{}
	o.Hosts = []string{"x=d", "y=e", "z=f"}
	o.Controllers = 5
	_, err = Add(o)
	require.NoError(t, err)

	files := contents(t, o.Dir)
	scaler := []string{
		"fleet: aws", "scale: 0..6", `aws-spot-group: "x=s1,y=s2,z=s3"`, `aws-on-demand-group: "x=d1,y=d2,z=d3"`,
	}
	for dir, scales := range map[string]bool{"node-1": true, "node-4": true, "node-6": false, "fleet": false} {
		lines := strings.Split(files[dir+"/weir.yaml"], "\n")
		require.Subset(t, lines, []string{
			"aws-metadata: true", "wal: object", "zone-routing: true", "zone-routing-ports: 9700-9955",
			"bootstrap-brokers: [1, 2, 3]", `gossip-listen: "0.0.0.0:9292"`, `#mqtt-listen: "0.0.0.0:8883"`,
		}, dir)
		if scales {
			require.Subset(t, lines, scaler, dir)
		} else {
			require.NotContains(t, lines, scaler[0], dir)
		}
	}
	require.NotRegexp(t, `(?m)^(node-id|rack|listen|advertise):`, files["fleet/weir.yaml"])
	require.Equal(t, files["node-1/gossip.key"], files["fleet/gossip.key"])
}

func TestTheFleetsCertificateCoversItsDomainAndIsRenewed(t *testing.T) {
	o := fleetOptions(t)
	for _, write := range []func(Options) (Result, error){Create, Renew} {
		result, err := write(o)
		require.NoError(t, err)
		dir := filepath.Join(result.Dir, FleetDir)
		pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "node.crt"), filepath.Join(dir, "node.key"))
		require.NoError(t, err)
		require.NoError(t, pair.Leaf.VerifyHostname("ip-10-0-0-7.ec2.internal"))
		require.Error(t, pair.Leaf.VerifyHostname("a"))
	}
}

func TestInvalidFleets(t *testing.T) {
	for _, c := range []struct {
		want   string
		change func(*Options)
	}{
		{"needs --scale", func(o *Options) { o.Fleet.Max = 0 }},
		{"needs --scale", func(o *Options) { o.Fleet.Domain = "" }},
		{"needs --scale", func(o *Options) { o.Fleet = Fleet{Max: 6, Domain: "ec2.internal"} }},
		{"such as ec2.internal", func(o *Options) { o.Fleet.Domain = "*.ec2.internal" }},
		{"such as ec2.internal", func(o *Options) { o.Fleet.Domain = "internal" }},
		{"remove --wal volume", func(o *Options) { o.WAL = WALVolume }},
		{"at most 255 nodes", func(o *Options) { o.Fleet.Max = 253 }},
		{"at least 6", func(o *Options) { o.Fleet.Max = 5 }},
		{"named twice", func(o *Options) { o.Fleet.OnDemandGroups = o.Fleet.SpotGroups }},
		{"which are w, x, y", func(o *Options) { o.Hosts[2] = "w=c" }},
		{"without ZONE=", func(o *Options) { o.Hosts = []string{"x=a", "x=b"} }},
		{"name a bucket", func(o *Options) {
			o.Hosts = []string{"x=a"}
			o.Store = ""
		}},
	} {
		o := fleetOptions(t)
		c.change(&o)
		_, err := Create(o)
		require.ErrorContains(t, err, c.want)
		require.NoDirExists(t, o.Dir)
	}
}
