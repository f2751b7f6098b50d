//go:build integration

package tenants

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/jepsen/clients/internal/standalone"
)

const (
	// patience bounds every wait, far above what a healthy run needs.
	patience = time.Minute
	// password is every user's, and the root of the access keys.
	password = "a-test-password-of-32-characters"
)

// names are the tenants. Each has a user of its name.
var names = []string{"team", "team-b"}

var program string

func TestMain(m *testing.M) { os.Exit(launch.WithWeir("../../..", &program, m.Run)) }

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func equal(t testing.TB, got, want string) {
	t.Helper()
	if got != want {
		t.Fatalf("got %q, want %q", got, want)
	}
}

func contains(t testing.TB, got, want string) {
	t.Helper()
	if !strings.Contains(got, want) || strings.Contains(got, "ns.team") {
		t.Fatalf("got %q, want it with %q and without a prefix", got, want)
	}
}

// server requires logins.
type server struct {
	*standalone.Server
	t            testing.TB
	passwordFile string
}

func startServer(t testing.TB, flags ...string) *server {
	file := filepath.Join(t.TempDir(), "password")
	check(t, os.WriteFile(file, []byte(password), 0o600))
	return &server{standalone.Start(t, program, append(flags,
		"--sasl-mechanisms", "PLAIN", "--acls", "--acl-super-users", "User:admin", "--sasl-bootstrap-user", "admin",
		"--sasl-bootstrap-password-file", file, "--access-key-file", file)...), t, file}
}

// startTenants starts a server with the tenants, and a listener for a protocol besides Kafka.
func startTenants(t *testing.T, protocol string) *server {
	t.Parallel()
	s := startServer(t, "--"+protocol+"-listen", "127.0.0.1:0")
	s.createTenants()
	return s
}

func (s *server) createTenants() {
	for _, name := range names {
		s.weir("admin", "tenant create "+name)
		s.weir("admin", "tenant add-user "+name+" "+name)
		s.weir("admin", "user set "+name)
	}
}

// weir runs a command as a user, with the password as its input, and returns its standard output.
func (s *server) weir(user, args string) string {
	s.t.Helper()
	return s.Weir(password, append(strings.Fields(args),
		"--user", user, "--password-file", s.passwordFile, "--sasl-mechanism", "PLAIN")...)
}

func (s *server) kafkaClient(user string, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts,
		kgo.SeedBrokers(s.Kafka), kgo.SASL(plain.Auth{User: user, Pass: password}.AsMechanism()))...)
	check(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

// eventuallyFails repeats an attempt until it fails, and returns that error's text.
func (s *server) eventuallyFails(attempt func() error) string {
	s.t.Helper()
	var err error
	check(s.t, s.Await(s.t.Context(), patience, func() bool {
		err = attempt()
		return err != nil
	}))
	return err.Error()
}
