//go:build simulated

package simulated

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"testing"

	paho "github.com/eclipse/paho.mqtt.golang"
	amqp "github.com/rabbitmq/amqp091-go"
	"go.uber.org/goleak"

	"github.com/weirmq/weir/weirtest"
)

func TestAMQPAndMQTTLogInOverTLS(t *testing.T) {
	run := func(t testing.TB, w *weirtest.World) {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(w.CACertificate())
		for _, c := range []struct {
			password string
			isRight  bool
		}{{password, true}, {"guess", false}} {
			conn, err := amqp.DialConfig("amqps://"+user+":"+c.password+"@"+w.ProtocolAddrs(weirtest.AMQP)[0],
				amqp.Config{Dial: w.Dial, TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: "rabbit.example"}})
			if (err == nil) != c.isRight {
				t.Fatalf("AMQP with the password %q: %v", c.password, err)
			}
			if err == nil {
				must(t, conn.Close())
			}

			options := paho.NewClientOptions().AddBroker("ssl://" + w.ProtocolAddrs(weirtest.MQTT)[0])
			options.SetUsername(user).SetPassword(c.password)
			options.SetCustomOpenConnectionFn(func(broker *url.URL, _ paho.ClientOptions) (net.Conn, error) {
				return w.DialTLSContext(t.Context(), "tcp", broker.Host)
			})
			if err := await(paho.NewClient(options).Connect()); (err == nil) != c.isRight {
				t.Fatalf("MQTT with the password %q: %v", c.password, err)
			}
		}
	}
	weirtest.SimulateApp(t, weirtest.App{
		Seeds: 1, Without: weirtest.AllFaults, TLS: true, User: user, Password: password, Run: run,
	})
}

// leakVariable makes TestWithGoleak fail in the way that it names.
const leakVariable = "WEIRTEST_LEAK"

func TestWithGoleak(t *testing.T) {
	defer goleak.VerifyNone(t)
	weirtest.SimulateApp(t, weirtest.App{Seeds: 2, TLS: true, Run: func(t testing.TB, w *weirtest.World) {
		w.Start("client", func(_ context.Context, m *weirtest.Machine) {
			response, err := m.HTTPClient().Get("https://" + w.ProtocolAddrs(weirtest.SQS)[0])
			must(t, err)
			must(t, response.Body.Close())
		}).Stop()
		switch os.Getenv(leakVariable) {
		case "goroutine":
			go leakForever()
		case "check within Run":
			goleak.VerifyNone(t)
		}
	}, Without: weirtest.AllFaults})
}

func leakForever() { select {} }

func TestGoleakIsExplained(t *testing.T) {
	for leak, want := range map[string]string{
		"goroutine":        `(?s)failed: goleak has found goroutines that the application has left behind.*leakForever`,
		"check within Run": `goleak cannot be used within Setup or Run`,
	} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestWithGoleak$")
		cmd.Env = append(os.Environ(), leakVariable+"="+leak)
		output, err := cmd.CombinedOutput()
		if err == nil || !regexp.MustCompile(want).Match(output) {
			t.Errorf("%s: %v\n%s", leak, err, output)
		}
	}
}
