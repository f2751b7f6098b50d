package clusterinit

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

func TestAShortTimeoutComesOnlyWithIdempotence(t *testing.T) {
	for _, test := range []struct {
		name, hosts, wal, size, budget, resize string
		idempotent, short                      bool // in librdkafka's file
	}{
		{name: "default", hosts: "a b c", idempotent: true, short: true},
		{name: "volume", hosts: "a b c", wal: WALVolume, idempotent: true, short: true},
		{name: "one node", hosts: "a", idempotent: true},
		{name: "no budget", hosts: "a b c", budget: "none", idempotent: true, short: true},
		{name: "low budget", hosts: "a b c", budget: "3"},
		{name: "small", hosts: "a b c", size: "small"},
		{name: "medium", hosts: "a b c", size: "medium"},
		{name: "large", hosts: "a b c", size: "large", idempotent: true, short: true},
		{name: "shrunk", hosts: "a b c", size: "large", resize: "small"},
		{name: "grown", hosts: "a b c", size: "small", resize: "large", idempotent: true, short: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			o := options(t, test.hosts, bucket)
			o.WAL, o.Size, o.Budget = test.wal, test.size, test.budget
			_, err := Create(o)
			require.NoError(t, err)
			if test.resize != "" {
				_, err = Resize(Options{Dir: o.Dir, Size: test.resize, ValidFor: o.ValidFor, Now: o.Now})
				require.NoError(t, err)
			}
			files := contents(t, o.Dir)
			librdkafka := files["client/"+librdkafkaFile]
			assert.Equal(t, test.idempotent, strings.Contains(librdkafka, "\nenable.idempotence=true\n"))
			assert.Equal(t, test.short, strings.Contains(librdkafka, "socket.timeout.ms"))
			assert.Contains(t, files["client/"+javaFile], "\nenable.idempotence=true\n")
			assert.NotContains(t, librdkafka, "client.software.name", "consumers need no aliases")
			producer := files["client/"+producerFile]
			assert.Equal(t, 1, strings.Count(producer, "\nenable.idempotence=true\n"))
			assert.Equal(t, test.hosts != "a", strings.Contains(producer, "\nsocket.timeout.ms=5000\n"))
			_, rest, asks := strings.Cut(producer, "\nclient.software.name=librdkafka-weir-aliases\n")
			assert.Equal(t, strings.Contains(files["node-1/"+ConfigFile], "\nwal: object\n"), asks)
			assert.NotContains(t, rest, "client.software.name")
			assert.Equal(t, asks, strings.Count(producer, "\nlinger.ms=") == 1)
			if test.size == "small" && test.resize == "" || test.resize == "small" {
				assert.Contains(t, producer, "\nlinger.ms=500\n")
			}
			for name, text := range files {
				assert.NotContains(t, text, "retention", "%s must not delete records unasked", name)
			}
		})
	}
}
