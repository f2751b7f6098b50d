package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

// refusedPorts returns the value of --allow-anonymous that a server with these flags asks for, or "" if it would start.
func refusedPorts(t *testing.T, args string) string {
	t.Helper()
	var c serverConfig
	f := pflag.NewFlagSet("server", pflag.ContinueOnError)
	c.flags(f)
	require.NoError(t, f.Parse(strings.Fields(args)))
	require.NoError(t, c.load(f))
	err := c.refuseAnonymous()
	if err == nil {
		return ""
	}
	_, ports, found := strings.Cut(err.Error(), "--allow-anonymous=")
	require.True(t, found, err)
	return ports
}

func TestPortsOffLoopbackNeedAnIdentityOrTheFlag(t *testing.T) {
	const (
		kafka      = "--listen :9092 --advertise a:9092 "
		clientTLS  = "--tls-cert c --tls-key k "
		logins     = "--sasl-mechanisms SCRAM-SHA-256 "
		cluster    = "--objstore-config file:///bucket --cluster-listen 10.0.0.1:9093 "
		clusterTLS = cluster + "--cluster-tls-cert c --cluster-tls-key k --cluster-tls-ca ca "
		gossipKey  = "--gossip-key AAAAAAAAAAAAAAAAAAAAAA== "
	)
	for _, test := range []struct{ args, want string }{
		{"", ""},
		{"--listen localhost:9092 --mqtt-listen [::1]:1883 --amqp-listen 127.0.0.2:5672", ""},
		{"--http :9644", ""},
		{kafka, "kafka"},
		{"--listen broker.example:9092", "kafka"},
		{"--listen [::]:9092 --advertise a:9092", "kafka"},
		{kafka + clientTLS, "kafka"},
		{kafka + clientTLS + "--tls-client-ca ca --tls-client-auth optional", "kafka"},
		{kafka + clientTLS + "--tls-client-ca ca --mqtt-listen :1883", ""},
		{kafka + "--acls --acl-super-users User:admin", "kafka"},
		{kafka + logins + "--amqp-listen :5672", ""},
		{kafka + logins + "--amqp-listen :5672?protocol=PLAINTEXT", "amqp"},
		{kafka + logins + "--listener CLUSTER://:9094?protocol=PLAINTEXT --allow-anonymous=cluster", "cluster,kafka-cluster"},
		{"--sqs-listen :1 --mns-listen :2 --rocketmq-listen :3 --remoting-listen :4", "sqs,mns,rocketmq,remoting"},
		{"--amqp-listen :1 --amqp-management-listen :2 --mqtt-listen :3,:4", "amqp,amqp-management,mqtt,mqtt-2"},
		{"--mqtt-listen :3,:4 --allow-anonymous=MQTT", "mqtt,mqtt-2"},
		{"--mqtt-listen :3,:4 --allow-anonymous=mqtt --allow-anonymous=mqtt-2", ""},
		{kafka + cluster + "--allow-anonymous", ""},
		{kafka + "--allow-anonymous=false", "kafka"},
		{cluster, "cluster,gossip"},
		{cluster + "--gossip-listen=", "cluster"},
		{kafka + cluster + "--roles controller --allow-anonymous=cluster,gossip", ""},
		{clusterTLS, "gossip"},
		{clusterTLS + gossipKey, ""},
		{clusterTLS + gossipKey + "--cluster-tls-mode accept", "cluster"},
		{clusterTLS + gossipKey + "--cluster-tls-mode prefer", "cluster"},
		{"--objstore-config file:///bucket --cluster-listen 127.0.0.1:9093", ""},
		{"--objstore-config file:///bucket --cluster-listen 127.0.0.1:9093 --gossip-listen 0.0.0.0:7946", "gossip"},
	} {
		t.Run(test.args, func(t *testing.T) {
			require.Equal(t, test.want, refusedPorts(t, test.args))
		})
	}
}

func TestOnlyComposeOpensThePortsOfTheImage(t *testing.T) {
	for file, want := range map[string]string{"Dockerfile": "kafka", "deploy/compose/compose.yaml": ""} {
		text, err := os.ReadFile("../../../../" + file)
		require.NoError(t, err)
		flags := clitest.Submatches(`(?:"|- )(--(?:listen|listener|advertise|http|allow-anonymous)=[^"\s]+)`, string(text))
		require.NotEmpty(t, flags)
		require.Equal(t, want, refusedPorts(t, strings.Join(flags, " ")), file)
	}
}

func TestAllowAnonymousComesFromAFileOrAVariable(t *testing.T) {
	const ports = "--mqtt-listen :1883 --amqp-listen :5672 "
	for text, want := range map[string]string{"true": "", "false": "mqtt,amqp", "[mqtt, amqp]": "", "amqp": "amqp,mqtt"} {
		file := filepath.Join(t.TempDir(), "weir.yaml")
		require.NoError(t, os.WriteFile(file, []byte("allow-anonymous: "+text), 0o600))
		require.ElementsMatch(t, strings.Split(want, ","), strings.Split(refusedPorts(t, ports+"--config "+file), ","), text)
	}
	t.Setenv("WEIR_ALLOW_ANONYMOUS", "true")
	require.Empty(t, refusedPorts(t, ports))
}

func TestAllowAnonymousRefusesAnUnknownPort(t *testing.T) {
	for _, value := range []string{"kafak", "mqtt,", "true,mqtt", "kafka-internal"} {
		var ports anonymousPorts
		require.NoError(t, ports.Set(value))
		require.ErrorContains(t, ports.validate(nil), "no port is named", value)
	}
}
