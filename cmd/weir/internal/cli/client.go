package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os/signal"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Interrupted returns a context that ends with one of StopSignals. A second Ctrl-C or SIGTERM ends the process.
func Interrupted(cmd *cobra.Command) (context.Context, context.CancelFunc) {
	ctx, cancel := signal.NotifyContext(cmd.Context(), StopSignals()...)
	context.AfterFunc(ctx, cancel) // stop catching the signals after the first
	return ctx, cancel
}

// Dial returns a client that has reached the broker, or a one-line error that says why it could not. If conn has a user
// but no SASL mechanism, Dial tries the mechanisms in turn and leaves the first that works in conn. Each attempt needs
// its own connection, because a broker closes the connection after a failed login.
func Dial(ctx context.Context, conn *ClientOptions, opts ...kgo.Opt) (*kgo.Client, error) {
	if err := conn.ReadEnvironment(); err != nil {
		return nil, err
	}
	if conn.User == "" || conn.Mechanism != "" {
		return dialOnce(ctx, conn, opts)
	}
	mechanisms := []string{"SCRAM-SHA-256", "SCRAM-SHA-512"}
	if conn.UsesTLS() { // PLAIN sends the password itself
		mechanisms = append(mechanisms, "PLAIN")
	}
	var rejected error
	for _, conn.Mechanism = range mechanisms {
		client, err := dialOnce(ctx, conn, opts)
		switch {
		case errors.Is(err, kerr.SaslAuthenticationFailed): // the user may have a credential for the next one only
			rejected = err
		case errors.Is(err, kerr.UnsupportedSaslMechanism):
		default:
			return client, err
		}
	}
	unsupported := fmt.Errorf("the broker at %s offers none of %s; use --token-file, or "+
		"--sasl-mechanism PLAIN if the password may be sent as it is", conn.Brokers, strings.Join(mechanisms, ", "))
	return nil, ConnectError{cmp.Or(rejected, unsupported)}
}

func dialOnce(ctx context.Context, conn *ClientOptions, opts []kgo.Opt) (*kgo.Client, error) {
	base, err := conn.KafkaOptions()
	if err != nil {
		return nil, ConnectError{err}
	}
	// Ping tries the addresses in turn, and a machine that is down must not use up the time of the others.
	seeds := len(conn.seeds())
	if seeds > 1 {
		base = append(base, kgo.DialTimeout(pingTimeout))
	}
	client, err := kgo.NewClient(append(base, opts...)...)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, time.Duration(seeds)*pingTimeout)
	defer cancel()
	if err := client.Ping(ctx); err != nil {
		client.Close()
		if errors.Is(err, context.DeadlineExceeded) {
			err = ErrNoResponse
		}
		return nil, ConnectError{fmt.Errorf("connect to the broker at %s: %w; %s", conn.Brokers, err, dialHint(err))}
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
	case errors.As(err, &network) && network.Op == "dial", errors.Is(err, ErrNoResponse):
		return "is `weir server` running there? (--broker)"
	}
	return "check whether the listener needs TLS (--tls), a client certificate (--tls-cert) or SASL (--user)"
}

const pingTimeout = 5 * time.Second

var ErrNoResponse = errors.New("no response within 5 s")

// WithAdmin runs fn with an admin client.
func WithAdmin(cmd *cobra.Command, conn *ClientOptions, fn func(context.Context, *kadm.Client) error) error {
	return WithClient(cmd, conn, func(ctx context.Context, client *kgo.Client) error {
		return fn(ctx, kadm.NewClient(client))
	})
}

// WithClient runs fn with a client, for at most 30 s.
func WithClient(cmd *cobra.Command, conn *ClientOptions, fn func(context.Context, *kgo.Client) error) error {
	ctx, cancel := Interrupted(cmd)
	defer cancel()
	client, err := Dial(ctx, conn)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel2 := context.WithTimeout(ctx, 30*time.Second)
	defer cancel2()
	return fn(ctx, client)
}
