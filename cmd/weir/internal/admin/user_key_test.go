package admin

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

// manageAccessKeys leaves alice, who is no administrator, with one key.
func manageAccessKeys(t *testing.T, admin, alice clitest.CLI) {
	require.Regexp(t, `^AWS_ACCESS_KEY_ID=WEIR\w{20}\nAWS_SECRET_ACCESS_KEY=[\w-]{40}\n$`,
		admin.Run("user key create alice"))
	var key createdKey
	require.NoError(t, json.Unmarshal([]byte(admin.Run("user key create alice --json")), &key))
	require.Contains(t, admin.Run("user key list"), "alice  "+key.ID)
	require.NotContains(t, admin.Run("user key list alice --json"), key.Secret)

	for _, command := range []string{"create alice", "list", "delete alice " + key.ID} {
		alice.Fails("user key "+command, "CLUSTER_AUTHORIZATION_FAILED")
	}
	admin.Fails("user key create bob", "run weir user set first")
	admin.Fails("user key list bob", "RESOURCE_NOT_FOUND")
	admin.Run("user key delete alice " + key.ID)
	admin.Fails("user key delete alice "+key.ID, "RESOURCE_NOT_FOUND")
	require.NotContains(t, admin.Run("user key list"), key.ID)
}
