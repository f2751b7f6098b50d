package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/sim/messaging/mqttconn"
)

// tenantUsage has the field names of weir bill --json.
type tenantUsage struct {
	Requests int `json:"requests"`
	BytesIn  int `json:"bytes_in"`
	BytesOut int `json:"bytes_out"`
}

// weir runs a client command against the server.
func (c protocolClient) weir(args ...string) []byte {
	out, err := runWeir(append(args, "--broker", c.seeds[0], "--profile", "none")...)
	require.NoError(c.t, err, "%v: %s", args, out)
	return []byte(out)
}

// billed returns a tenant's usage from the day before a time until the day after it.
func (c protocolClient) billed(tenant string, at time.Time) tenantUsage {
	example, err := runWeir("bill", "prices")
	require.NoError(c.t, err)
	prices := filepath.Join(c.t.TempDir(), "prices.yaml")
	require.NoError(c.t, os.WriteFile(prices, []byte(example), 0o644))
	out := c.weir("bill", "--json", "--prices", prices, "--tenant", tenant,
		"--from", at.AddDate(0, 0, -1).Format(time.DateOnly), "--to", at.AddDate(0, 0, 2).Format(time.DateOnly))
	var bill struct{ Total tenantUsage }
	require.NoError(c.t, json.Unmarshal(out, &bill))
	return bill.Total
}

// dialAsTenant logs in the user of the tenant that is named after the round.
func (c protocolClient) dialAsTenant(round string) mqttConn {
	return c.dialMQTT(tenantListener, mqttconn.Connect{
		ClientID: "device", Clean: true, User: round + "-user", Password: round + "-password",
	})
}

// tenantMessage has the topic of a message that is retained outside the tenant too.
func tenantMessage(round string) mqttMessage {
	return retainedMessage(round, "kept", "of the tenant")
}

// requireTenant checks the bill, the limits and the user of a tenant, and that the user sees the tenant's namespace.
func (c protocolClient) requireTenant(round string, used tenantUsage, written time.Time) {
	require.NotZero(c.t, used.Requests)
	require.Equal(c.t, used, c.billed(round, written))
	var described struct {
		Limits map[string]int64
		Users  map[string]string
	}
	require.NoError(c.t, json.Unmarshal(c.weir("tenant", "describe", round, "--json"), &described))
	require.Equal(c.t, map[string]int64{"max-partitions": 17, "max-storage": 1 << 30}, described.Limits)
	require.Equal(c.t, map[string]string{round + "-user": "full"}, described.Users)
	k := c.dialAsTenant(round)
	k.subscribe("#")
	require.Equal(c.t, tenantMessage(round), k.accept(1)[0])
	k.disconnect()
}
