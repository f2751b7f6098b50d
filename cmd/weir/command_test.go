package main

import (
	"context"
	"io"
	"testing"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Two flags that share a variable both have the default of the one that was declared last, whatever --help says.
func TestEachFlagHasTheDefaultThatItsHelpTells(t *testing.T) {
	flags := 0
	var walk func(*cobra.Command)
	walk = func(c *cobra.Command) {
		c.LocalFlags().VisitAll(func(f *pflag.Flag) {
			flags++
			require.Equal(t, f.DefValue, f.Value.String(), "%s --%s", c.CommandPath(), f.Name)
		})
		for _, sub := range c.Commands() {
			walk(sub)
		}
	}
	walk(rootCommand())
	require.Greater(t, flags, 100)
}

func TestProduceEndsWhileItWaitsForALine(t *testing.T) {
	client, err := kgo.NewClient(kgo.SeedBrokers("127.0.0.1:1"))
	require.NoError(t, err)
	defer client.Close()
	terminal, typed := io.Pipe()
	defer typed.Close()
	cmd := &cobra.Command{}
	cmd.SetIn(terminal)
	ctx, interrupt := context.WithCancel(t.Context())
	ended := make(chan error)
	go func() { ended <- produceLines(ctx, cmd, client, &recordTemplate{topic: "t"}, time.Minute) }()
	interrupt()
	select {
	case <-ended:
	case <-time.After(time.Minute):
		t.Fatal("it waits for the next line")
	}
}
