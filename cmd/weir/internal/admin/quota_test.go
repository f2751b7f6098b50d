package admin

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

func TestQuotasAreSetListedAndDeleted(t *testing.T) {
	t.Parallel()
	_, addr := startCLI(t)
	c := newCLI(t, "-b", addr)
	c.Run("quota set --principal User:alice --producer-byte-rate 1MiB --consumer-byte-rate 1000")
	c.Run("quota set --principal alice --default-client-id --request-percentage 12.5%")
	c.Run("quota set --client-id app --producer-byte-rate 1k")
	require.Equal(t, "USER CLIENT ID QUOTA VALUE alice - consumer_byte_rate 1000 alice - producer_byte_rate 1MiB "+
		"alice <default> request_percentage 12.5", clitest.SingleSpaced(c.Run("quota list --principal alice")))
	c.Run("quota delete --principal alice consumer-byte-rate")
	c.Fails("quota delete --principal alice consumer_byte_rate", "no such quota")
	c.Run("quota delete --principal alice")
	require.JSONEq(t, `[{"clientId": "app", "quota": "producer_byte_rate", "value": 1024},
		{"user": "alice", "defaultClientId": true, "quota": "request_percentage", "value": 12.5}]`,
		c.Run("quota describe --json"))
	for line, want := range map[string]string{
		"set --user alice --producer-byte-rate 1k":     "--user only logs in",
		"set --principal * --producer-byte-rate 1k":    "--default-principal",
		"set --principal a":                            "specify --producer-byte-rate",
		"set --principal a --producer-byte-rate fast":  "--producer-byte-rate",
		"set --principal a --request-percentage 0":     "greater than 0",
		"list --client-id a --default-client-id":       "mutually exclusive",
		"delete":                                       "specify --principal",
		"delete --client-id app controller_mutation_x": "unknown quota",
	} {
		c.Fails("quota "+line, want)
	}
}
