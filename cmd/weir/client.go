package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// interrupted returns a context that ends with Ctrl-C or SIGTERM. A second one ends the process.
func interrupted(cmd *cobra.Command) (context.Context, context.CancelFunc) {
	ctx, cancel := signal.NotifyContext(cmd.Context(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, cancel)
	return ctx, cancel
}

// dial returns a client that has reached the broker, or one line that says why not.
func dial(ctx context.Context, conn *clientOptions, opts ...kgo.Opt) (*kgo.Client, error) {
	base, err := conn.kafkaOptions()
	if err != nil {
		return nil, err
	}
	client, err := kgo.NewClient(append(base, opts...)...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if err := client.Ping(ctx); err != nil {
		client.Close()
		if errors.Is(err, context.DeadlineExceeded) {
			err = errNoResponse
		}
		return nil, fmt.Errorf("connect to the broker at %s: %w; %s", conn.brokers, err, dialHint(err))
	}
	return client, nil
}

// dialHint names the flags that are most likely wrong after a failed connection attempt.
func dialHint(err error) string {
	var (
		kafka       *kerr.Error
		certificate *tls.CertificateVerificationError
		network     *net.OpError
	)
	switch {
	case errors.As(err, &kafka):
		return "check --user, the password and --sasl-mechanism"
	case errors.As(err, &certificate):
		return "check --tls-ca and --tls-server-name"
	case errors.As(err, &network) && network.Op == "dial", errors.Is(err, errNoResponse):
		return "is `weir server` running there? (--broker)"
	}
	return "check whether the listener needs TLS (--tls), a client certificate (--tls-cert) or SASL (--user)"
}

var errNoResponse = errors.New("no response within 5 s")

// withAdmin runs fn with an admin client.
func withAdmin(cmd *cobra.Command, conn *clientOptions, fn func(context.Context, *kadm.Client) error) error {
	return withClient(cmd, conn, func(ctx context.Context, client *kgo.Client) error {
		return fn(ctx, kadm.NewClient(client))
	})
}

// withClient runs fn with a client, for at most 30 s.
func withClient(cmd *cobra.Command, conn *clientOptions, fn func(context.Context, *kgo.Client) error) error {
	ctx, cancel := interrupted(cmd)
	defer cancel()
	client, err := dial(ctx, conn)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel2 := context.WithTimeout(ctx, 30*time.Second)
	defer cancel2()
	return fn(ctx, client)
}
