package server

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

func TestOtherProtocolsInheritKafkasSecurity(t *testing.T) {
	const mqtt, tls, external = "--mqtt-listen 127.0.0.1:1883", " --tls-cert c --tls-key k", " --listener SASL_SSL://:9094"
	for args, want := range map[string]string{
		mqtt:                              "MQTT PLAINTEXT",
		mqtt + tls:                        "MQTT SSL",
		mqtt + " --sasl-mechanisms PLAIN": "MQTT SASL_PLAINTEXT",
		mqtt + tls + external:             "MQTT SASL_SSL",

		mqtt + tls + external + " --tls-client-ca ca":                       "MQTT SSL",
		mqtt + "?protocol=plaintext" + tls + " --sasl-mechanisms PLAIN":     "MQTT PLAINTEXT",
		mqtt + " --mqtt-listen :8883?protocol=SSL&cert=c&key=k":             "MQTT-2 SSL",
		mqtt + "?client-auth=none" + tls + external + " --tls-client-ca ca": "MQTT SASL_SSL",
		"--sqs-listen :9324 --mns-listen :9424":                             "MNS PLAINTEXT",
	} {
		c, err := settings(t, "", strings.Fields(args)...)
		require.NoError(t, err, args)
		last := c.listeners.specs[len(c.listeners.specs)-1]
		require.Equal(t, want, last.name+" "+last.protocol, args)
	}
}

func TestInvalidProtocolListeners(t *testing.T) {
	for args, want := range map[string]string{
		"--mqtt-listen 1883":                 `--mqtt-listen "1883": expected host:port`,
		"--sqs-listen http://localhost:9324": "expected host:port",
		"--mns-listen :http":                 "--mns-listen",
		"--mqtt-listen :8883?protocol=SSL":   "needs a certificate and its key",
		"--mqtt-listen :1883?qos=2":          `option "qos"`,
	} {
		_, err := settings(t, "", strings.Fields(args)...)
		require.ErrorContains(t, err, want, args)
	}
}

func TestSignedListenersNeedAStrongAccessKeyFile(t *testing.T) {
	signed := []listenerSpec{{protocol: "SASL_SSL", serves: &clientProtocols[1]}}
	require.ErrorContains(t, new(saslSettings).validate(signed), "--mns-listen requires a login")
	weak := saslSettings{accessKeyFile: clitest.SecretFile(t, "hunter2")}
	require.NoError(t, weak.validate(signed))
	_, err := weak.open(slog.New(slog.DiscardHandler))
	require.ErrorContains(t, err, "needs at least 32")
}
