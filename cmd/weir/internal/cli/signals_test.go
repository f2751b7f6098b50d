package cli

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/security/tlsnet/tlstest"
)

// It is not parallel, because the signal would end the commands of other tests.
func TestSIGHUPReloadsCertificatesAndStopsAClientInGoodOrder(t *testing.T) {
	ca := tlstest.NewCA(t, "ca")
	files, renewed := ca.Issue("old"), ca.Issue("new")
	log, err := os.Create(filepath.Join(t.TempDir(), "log"))
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, log.Close()) })
	_, err = LoadServerTLS(files, slog.New(slog.NewTextHandler(log, nil)))
	require.NoError(t, err)
	require.NoError(t, os.Rename(renewed.Cert, files.Cert))
	require.NoError(t, os.Rename(renewed.Key, files.Key))
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	ctx, cancel := Interrupted(cmd)
	defer cancel()

	require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGHUP))
	require.Eventually(t, func() bool {
		text, _ := os.ReadFile(log.Name())
		return strings.Contains(string(text), "reloaded the TLS files") && ctx.Err() != nil
	}, time.Minute, time.Millisecond)
	require.ErrorIs(t, ctx.Err(), context.Canceled)
}
