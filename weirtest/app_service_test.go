package weirtest_test

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/weirmq/weir/weirtest"
)

var plainLogin = plain.Auth{User: "billing", Pass: "secret"}.AsMechanism()

func TestAServiceLogsInOverTLSUnderFaults(t *testing.T) {
	mechanisms := []sasl.Mechanism{
		plainLogin, scram.Auth{User: "billing", Pass: "secret"}.AsSha512Mechanism(), oauth.Auth{Token: "any"}.AsMechanism(),
	}
	weirtest.SimulateApp(t, weirtest.App{
		Seeds: len(mechanisms), TLS: true, User: "billing", Password: "secret", StallTimeout: time.Minute,
		Setup: createCharges,
		Run: func(t testing.TB, w *weirtest.World) {
			login := kgo.SASL(mechanisms[w.Seed()%uint64(len(mechanisms))])
			chargeOnce(t, newKafkaClient(t, w, kgo.Dialer(w.DialTLSContext), login), 26)
			w.Heal()

			wrong := kgo.SASL(plain.Auth{User: "billing", Pass: "guess"}.AsMechanism())
			require.Error(t, newKafkaClient(t, w, kgo.Dialer(w.DialTLSContext), wrong).Ping(t.Context()))
			_, err := queue{w.HTTPClient(), "https://" + w.ProtocolAddrs(weirtest.SQS)[0]}.call("CreateQueue", "")
			require.NoError(t, err)
		},
	})
}

// serveName is a service as they are written: it serves HTTP until a signal comes.
func serveName(t testing.TB, name string) func(context.Context, *weirtest.Machine) {
	return func(ctx context.Context, m *weirtest.Machine) {
		ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
		defer stop()
		listener, err := m.Listen("tcp", ":8080")
		require.NoError(t, err)
		server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = fmt.Fprint(w, name)
		})}
		context.AfterFunc(ctx, func() { _ = server.Shutdown(context.Background()) })
		require.ErrorIs(t, server.Serve(listener), http.ErrServerClosed)
	}
}

func get(m *weirtest.Machine, addr string) (string, error) {
	response, err := m.HTTPClient().Get("http://" + addr)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	return string(body), err
}

func TestMachinesReachEachOthersListeners(t *testing.T) {
	run := func(t testing.TB, w *weirtest.World) {
		createQueue(t, w)
		expect := func(want string) {
			time.Sleep(10 * time.Millisecond)
			got, err := get(w.Machine, "payments:8080")
			require.NoError(t, err)
			require.Equal(t, want, got)
		}
		first := w.Start("payments", serveName(t, "first"))
		expect("first")
		first.Kill()
		_, err := get(w.Machine, "payments:8080")
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		w.Start("payments", serveName(t, "second"))
		expect("second")

		listener, err := w.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		port := listener.Addr().(*net.TCPAddr).Port
		_, err = w.Listen("tcp", fmt.Sprint(":", port))
		require.ErrorIs(t, err, syscall.EADDRINUSE)
		for _, addr := range []string{listener.Addr().String(), fmt.Sprint("localhost:", port), fmt.Sprint("test:", port)} {
			dialed, err := w.Dial("tcp", addr)
			require.NoError(t, err)
			accepted, err := listener.Accept()
			require.NoError(t, err)
			_, err = dialed.Write([]byte(addr))
			require.NoError(t, err)
			require.NoError(t, dialed.Close())
			got, err := io.ReadAll(accepted)
			require.NoError(t, err)
			require.Equal(t, addr, string(got))
		}
		require.NoError(t, listener.Close())
		_, err = listener.Accept()
		require.ErrorIs(t, err, net.ErrClosed)
	}
	weirtest.SimulateApp(t, weirtest.App{Seeds: 1, Without: weirtest.AllFaults, Run: run, StallTimeout: time.Minute})
}

func waitForNothing() { select {} }

// mistakenServices are more applications for TestFailingApplication.
func mistakenServices(outer *testing.T) map[string]weirtest.App {
	quiet := func(app weirtest.App) weirtest.App {
		app.Seeds = 1
		app.Without = weirtest.AllFaults
		app.Timeout = 5 * time.Second
		return app
	}
	instance := func(main func(ctx context.Context)) weirtest.App {
		return quiet(weirtest.App{Run: func(_ testing.TB, w *weirtest.World) {
			w.Start("worker", func(ctx context.Context, _ *weirtest.Machine) { main(ctx) })
			time.Sleep(time.Second)
		}})
	}
	produce := func(options ...kgo.Opt) func(testing.TB, *weirtest.World) {
		return func(t testing.TB, w *weirtest.World) { chargeOnce(t, newKafkaClient(t, w, options...), 1) }
	}
	distrustful := func(t testing.TB, w *weirtest.World) {
		conn, err := w.Dial("tcp", w.Addrs()[0])
		require.NoError(t, err)
		_ = tls.Client(conn, &tls.Config{ServerName: "kafka.example"}).Handshake()
		waitForNothing()
	}
	shared := make(chan chan struct{}, 1)
	return map[string]weirtest.App{
		"hung instance": instance(func(context.Context) {
			for range 3 {
				go waitForNothing()
			}
			waitForNothing()
		}),
		"signal": instance(func(context.Context) {
			ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
			defer stop()
			<-ctx.Done()
		}),
		// A testify suite asserts on the enclosing test.
		"suite": instance(func(context.Context) { require.Fail(outer, "planted in a suite") }),
		"shared channel": quiet(weirtest.App{Run: func() func(testing.TB, *weirtest.World) {
			outside := make(chan struct{})
			go func() { close(<-shared) }()
			return func(testing.TB, *weirtest.World) {
				shared <- make(chan struct{})
				// A wait for an outside channel stops virtual time. Otherwise the run could time out before
				// the other goroutine has been scheduled.
				<-outside
			}
		}()}),
		"no TLS":    quiet(weirtest.App{Run: distrustful}),
		"untrusted": quiet(weirtest.App{TLS: true, Run: distrustful}),
		"plaintext": quiet(weirtest.App{TLS: true, Run: produce()}),
		"no users":  quiet(weirtest.App{Run: produce(kgo.SASL(plainLogin))}),
		"no login": quiet(weirtest.App{Brokers: 1, User: "billing", Password: "secret",
			Run: func(t testing.TB, w *weirtest.World) {
				_ = newKafkaClient(t, w).Ping(t.Context())
				waitForNothing()
			}}),
		"no instance": {Seeds: 10, InstanceFaults: weirtest.Kills, Run: func(t testing.TB, w *weirtest.World) {
			warmUp(t, newKafkaClient(t, w), 20)
		}},
		"helper of a killed instance": {
			Seeds: 1, Without: weirtest.AllFaults, InstanceFaults: weirtest.Kills, Run: failInAHelperAfterAKill,
		},
		"only a user": {User: "billing", Run: produce()},
	}
}

func failInAHelperAfterAKill(t testing.TB, w *weirtest.World) {
	w.Start("worker", func(ctx context.Context, _ *weirtest.Machine) {
		go func() {
			<-ctx.Done()
			if context.Cause(ctx) == weirtest.ErrKilled {
				t.Error("planted in a fake")
			}
		}()
		<-ctx.Done()
	})
	warmUp(t, newKafkaClient(t, w), 1000)
}
