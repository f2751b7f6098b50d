package admin

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/cmd/weir/internal/server"
	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
)

func TestTheCLIFindsTheSASLMechanism(t *testing.T) {
	t.Parallel()
	files, dir := tlstest.NewCA(t, "clients").Issue("127.0.0.1"), t.TempDir()
	right, wrong := filepath.Join(dir, "right"), filepath.Join(dir, "wrong")
	require.NoError(t, os.WriteFile(right, []byte("right"), 0o600))
	require.NoError(t, os.WriteFile(wrong, []byte("wrong"), 0o600))
	scram, plain, secure := clitest.FreeAddr(t), clitest.FreeAddr(t), clitest.FreeAddr(t)
	args := []string{
		"--listen", "127.0.0.1:0",
		"--listener", "A://" + scram + "?protocol=SASL_PLAINTEXT&mechanisms=SCRAM-SHA-512",
		"--listener", "B://" + plain + "?protocol=SASL_PLAINTEXT&mechanisms=PLAIN",
		"--listener", "SASL_SSL://" + secure + "?mechanisms=PLAIN&cert=" + files.Cert + "&key=" + files.Key,
		"--sasl-bootstrap-user", "admin", "--sasl-bootstrap-password-file", right,
	}
	clitest.StartNode(t, func(cfg *node.Config) {
		require.NoError(t, server.ApplyClientSettings(clitest.Host(t, dir, dir), args, cfg))
	})
	with := func(addr, password string) clitest.CLI {
		return newCLI(t, "-b", addr, "--user", "admin", "--password-file", password)
	}
	with(scram, right).Write("1\n", "produce", "t")
	require.Equal(t, "1\n", with(scram, right).Run("consume t -e -g g"))
	require.Contains(t, with(secure, right).Run("topic list --tls-ca "+files.CA), "\nt ")
	with(scram, wrong).Fails("topic list", "SASL_AUTHENTICATION_FAILED")
	with(scram, right).Fails("topic list --sasl-mechanism SCRAM-SHA-256", "UNSUPPORTED_SASL_MECHANISM")
	with(plain, right).Fails("topic list", "--sasl-mechanism PLAIN")
}
