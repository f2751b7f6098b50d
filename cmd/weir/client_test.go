package main

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
	"github.com/weirmq/weir/node"
)

func TestTheCLIFindsTheSASLMechanism(t *testing.T) {
	t.Parallel()
	files, dir := tlstest.NewCA(t, "clients").Issue("127.0.0.1"), t.TempDir()
	right, wrong := filepath.Join(dir, "right"), filepath.Join(dir, "wrong")
	require.NoError(t, os.WriteFile(right, []byte("right"), 0o600))
	require.NoError(t, os.WriteFile(wrong, []byte("wrong"), 0o600))
	scram, plain, secure := freeAddr(t), freeAddr(t), freeAddr(t)
	server, err := settings(t, "", "--listen", "127.0.0.1:0",
		"--listener", "A://"+scram+"?protocol=SASL_PLAINTEXT&mechanisms=SCRAM-SHA-512",
		"--listener", "B://"+plain+"?protocol=SASL_PLAINTEXT&mechanisms=PLAIN",
		"--listener", "SASL_SSL://"+secure+"?mechanisms=PLAIN&cert="+files.Cert+"&key="+files.Key,
		"--sasl-bootstrap-user", "admin", "--sasl-bootstrap-password-file", right)
	require.NoError(t, err)
	startMeteredNode(t, func(cfg *node.Config) {
		require.NoError(t, server.listeners.apply(fixtureHost(t, dir, dir), &server, cfg))
	})
	with := func(addr, password string) cli {
		return cli{t, []string{"-b", addr, "--user", "admin", "--password-file", password}}
	}
	with(scram, right).write("1\n", "produce", "t")
	require.Equal(t, "1\n", with(scram, right).run("consume t -e -g g"))
	require.Contains(t, with(secure, right).run("topic list --tls-ca "+files.CA), "\nt ")
	with(scram, wrong).fails("topic list", "SASL_AUTHENTICATION_FAILED")
	with(scram, right).fails("topic list --sasl-mechanism SCRAM-SHA-256", "UNSUPPORTED_SASL_MECHANISM")
	with(plain, right).fails("topic list", "--sasl-mechanism PLAIN")
}

// It is not parallel, because the signal would end the commands of other tests.
func TestSIGHUPReloadsCertificatesAndStopsAClientInGoodOrder(t *testing.T) {
	ca := tlstest.NewCA(t, "ca")
	files, renewed := ca.Issue("old"), ca.Issue("new")
	h, log := loggingHost(t)
	_, err := loadServerTLS(files, h.Log())
	require.NoError(t, err)
	require.NoError(t, os.Rename(renewed.Cert, files.Cert))
	require.NoError(t, os.Rename(renewed.Key, files.Key))
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	ctx, cancel := interrupted(cmd)
	defer cancel()

	require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGHUP))
	require.Eventually(t, func() bool {
		return strings.Contains(log.text(), "reloaded the TLS files") && ctx.Err() != nil
	}, time.Minute, time.Millisecond)
	require.ErrorIs(t, ctx.Err(), context.Canceled)
}
