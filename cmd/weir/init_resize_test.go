//go:build integration

package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/internal/harness/launch"
)

func TestAChangeOfSizeNeedsOnlyARollingRestart(t *testing.T) {
	self, err := os.Executable()
	require.NoError(t, err)
	clitest.InNewDirectory(t)
	c := newCLI(t)
	c.Run(fmt.Sprintf("init --size small a=%s b=%s c=%s", freeNodeAddr(t), freeNodeAddr(t), freeNodeAddr(t)))
	servers := make([]launch.Server, 3)
	start := func(i int) {
		config := fmt.Sprintf("weir-cluster/node-%d/weir.yaml", i+1)
		require.NoError(t, servers[i].Launch(&exec.Cmd{
			Path: self, Args: []string{"weir", "server", "--config", config}, Env: []string{"WEIR_METADATA_SIZE=64MiB"},
		}))
		t.Cleanup(servers[i].Kill)
	}
	awaitAll := func() {
		require.EventuallyWithT(t, func(t *assert.CollectT) {
			status, err := c.Try("", "cluster", "status")
			require.NoError(t, err)
			require.Len(t, clitest.Submatches(`(leader|voter)[ \d]+live`, status), len(servers), status)
		}, 2*time.Minute, 100*time.Millisecond)
	}
	var written []string
	write := func() {
		var records []string
		for range 20 {
			records = append(records, fmt.Sprint(len(written)+len(records)))
		}
		c.Write(strings.Join(records, "\n")+"\n", "produce", "numbers")
		written = append(written, records...)
	}
	for i := range servers {
		start(i)
	}
	awaitAll()
	c.Run("topic create numbers --partitions 6")

	for _, step := range []struct{ size, budget string }{{"large", "auto"}, {"medium", "4"}, {"small", "2"}} {
		c.Run("init --resize " + step.size)
		for i := range servers {
			require.NoError(t, servers[i].Stop(time.Minute))
			write()
			start(i)
			awaitAll()
			write()
		}
		require.Regexp(t, `weir.wal.budget +`+step.budget+` `, c.Run("config describe"))
	}
	require.ElementsMatch(t, written, strings.Fields(c.Run("consume numbers -e")))
}
