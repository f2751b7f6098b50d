//go:build integration

package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

const serviceCode = `package billing

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

func Charge(ctx context.Context, order string, options ...kgo.Opt) error {
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	return client.ProduceSync(ctx, &kgo.Record{Topic: "charges", Value: []byte(order)}).FirstErr()
}
`

const serviceTest = `package simtest

import (
	"testing"

	"example.com/shop/internal/billing"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/weirmq/weir/weirtest"
)

func TestCharge(t *testing.T) {
	weirtest.SimulateApp(t, weirtest.App{Seeds: 3, Run: func(t testing.TB, w *weirtest.World) {
		w.CreateTopic("charges", 1)
		for range 5 {
			require.NoError(t, billing.Charge(t.Context(), "a", kgo.SeedBrokers(w.Addrs()...), kgo.Dialer(w.DialContext)))
		}
	}})
}
`

// The two commands are those of the manual.
func TestAServiceIsTestedWithItsOldClientAndKeepsItsGoMod(t *testing.T) {
	clone, err := filepath.Abs("../..")
	require.NoError(t, err)
	dir := t.TempDir()
	shell := func(command string) (string, error) {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", command)
		cmd.Dir = dir
		cmd.Env = append(cmd.Environ(), "CLONE="+clone)
		output, err := cmd.CombinedOutput()
		return string(output), err
	}
	must := func(command string) string {
		output, err := shell(command)
		require.NoError(t, err, "%s\n%s", command, output)
		return output
	}
	const testAndFindClient = "go -C simtest test && go -C simtest list -f '{{.Dir}}' github.com/twmb/franz-go/pkg/kgo"
	const setup = `go -C "$CLONE" run ./weirtest/setup "$PWD"`
	writeFiles(t, dir, map[string]string{
		"go.mod": "module example.com/shop\n\ngo 1.21\n", "internal/billing/billing.go": serviceCode,
	})
	must("go get github.com/twmb/franz-go@v1.17.1 && go mod tidy")
	before := must("cat go.mod go.sum")

	report := must(setup)
	require.Contains(t, report, "franz-go/pkg/kmsg", "the brokers' own dependencies are named")
	require.NoError(t, os.WriteFile(filepath.Join(dir, testDirectory, "charge_test.go"), []byte(serviceTest), 0o600))
	require.Contains(t, must(testAndFindClient), "franz-go@v1.17.1/pkg/kgo")
	must("go mod tidy && go vet ./...")
	require.Equal(t, before, must("cat go.mod go.sum"))

	const cachedCheck = "GOFLAGS=-trimpath go -C simtest test -run Versions ./..."
	must(cachedCheck)
	must("go get github.com/twmb/franz-go@v1.18.1 && go mod tidy")
	stale, err := shell(cachedCheck)
	require.Error(t, err, stale)
	require.Contains(t, stale, "github.com/twmb/franz-go v1.17.1, in the place of v1.18.1")
	must("cd simtest && go run github.com/weirmq/weir/weirtest/setup .. && go mod tidy")
	require.Contains(t, must(testAndFindClient), "franz-go@v1.18.1/pkg/kgo")
}
