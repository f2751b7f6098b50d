package cli

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRedactArgs(t *testing.T) {
	for args, want := range map[string]string{
		"server --data d --form --listen=a:1":       "server --data d --form --listen=a:1",
		"--gossip-key S --data d":                   "--gossip-key REDACTED --data d",
		"--gossip-key=S== --data d":                 "--gossip-key=REDACTED --data d",
		"--http-token --S --form":                   "--http-token REDACTED --form",
		"--otlp-headers=a=S --sasl-password S":      "--otlp-headers=REDACTED --sasl-password REDACTED",
		"--url https://u:S@h/p --url=https://h?k=S": "--url https://REDACTED@h/p --url=https://h?REDACTED",
	} {
		require.Equal(t, want, strings.Join(redactArgs(strings.Fields(args)), " "))
	}
}
