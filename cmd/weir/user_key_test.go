package main

import (
	"encoding/json"
	"log/slog"
	"testing"

	"github.com/stretchr/testify/require"
)

// manageAccessKeys leaves alice, who is no administrator, with one key.
func manageAccessKeys(t *testing.T, admin, alice cli) {
	require.Regexp(t, `^AWS_ACCESS_KEY_ID=WEIR\w{20}\nAWS_SECRET_ACCESS_KEY=[\w-]{40}\n$`,
		admin.run("user key create alice"))
	var key createdKey
	require.NoError(t, json.Unmarshal([]byte(admin.run("user key create alice --json")), &key))
	require.Contains(t, admin.run("user key list"), "alice  "+key.ID)
	require.NotContains(t, admin.run("user key list alice --json"), key.Secret)

	for _, command := range []string{"create alice", "list", "delete alice " + key.ID} {
		alice.fails("user key "+command, "CLUSTER_AUTHORIZATION_FAILED")
	}
	admin.fails("user key create bob", "run weir user set first")
	admin.fails("user key list bob", "RESOURCE_NOT_FOUND")
	admin.run("user key delete alice " + key.ID)
	admin.fails("user key delete alice "+key.ID, "RESOURCE_NOT_FOUND")
	require.NotContains(t, admin.run("user key list"), key.ID)
}

func TestSignedListenersNeedAStrongAccessKeyFile(t *testing.T) {
	signed := []listenerSpec{{protocol: "SASL_SSL", serves: &clientProtocols[1]}}
	require.ErrorContains(t, new(saslSettings).validate(signed), "--mns-listen requires a login")
	weak := saslSettings{accessKeyFile: secretFile(t, "hunter2")}
	require.NoError(t, weak.validate(signed))
	_, err := weak.open(slog.New(slog.DiscardHandler))
	require.ErrorContains(t, err, "needs at least 32")
}
