//go:build integration && kafka

package rocketmq

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/weirmq/weir/internal/harness/launch"
)

// By default the client uses TLS, also with a listener that has none.
func TestJava(t *testing.T) {
	for _, test := range []struct {
		name, client string
		secure       bool
	}{{"default", "tls", false}, {"plain", "plain", false}, {"secure", "tls", true}} {
		t.Run(test.name, func(t *testing.T) {
			s, home := startServer(t, test.secure), t.TempDir()
			hosts := filepath.Join(home, "hosts") // empty, so that the client asks no DNS server for its own name
			check(t, os.WriteFile(hosts, nil, 0o600))
			s.walk("java", append(launch.SmallJVM(), "-Duser.home="+home, "-Djdk.net.hosts.file="+hosts,
				"-cp", "../../../bin/rocketmq/*", "testdata/Walk.java", test.client)...)
		})
	}
}
