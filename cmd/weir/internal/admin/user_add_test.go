package admin

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

// run returns the output and the notes of a command that must succeed. Its input is a password.
func (s *tenantServer) run(user string, args ...string) (out, notes string) {
	var stderr strings.Builder
	root := rootCommand()
	root.SetErr(&stderr)
	args = append(args, "-b", s.addr, "--user", user, "--password-file", s.passwordFile, "--sasl-mechanism", "PLAIN")
	out, err := clitest.Execute(root, tenantTestPassword, args...)
	require.NoError(s.t, err, args)
	return out, stderr.String()
}

func TestUserAddGivesAnApplicationExactlyItsRights(t *testing.T) {
	s := startTenantServer(t)
	s.admin.Write("tea\n", "produce", "orders")
	s.admin.Run("topic create invoices")
	dir := filepath.Join(t.TempDir(), "secrets", "billing")
	out, notes := s.run("admin", "user", "add", "billing", "--consume", "orders,ordres", "--produce", "invoices",
		"--dir", dir)
	require.Regexp(t, `READ +GROUP +LITERAL +billing\n`, out)
	require.Contains(t, notes, "topic ordres does not exist")
	password, err := os.ReadFile(filepath.Join(dir, "billing.password"))
	require.NoError(t, err)
	require.NotContains(t, out+notes, strings.TrimSpace(string(password)))

	app := newCLI(t, "--profile", dir)
	require.Equal(t, "tea\n", app.Run("consume orders -e -g billing"))
	app.Write("1\n", "produce", "invoices")
	app.Fails("consume invoices -e", "TOPIC_AUTHORIZATION_FAILED")
	app.Fails("consume orders -e -g other", "GROUP_AUTHORIZATION_FAILED")

	fresh := filepath.Join(t.TempDir(), "fresh")
	for line, want := range map[string]string{
		"billing":                    "it exists",
		"admin":                      "it exists",
		"../x":                       "expected up to 200 ASCII letters",
		"ANONYMOUS":                  "clients without a login",
		"x --consume orders*":        "--prefixed",
		"x --consume * --prefixed":   "matches only a *",
		"x --produce a,,b":           "an empty name",
		"x --prefixed":               "--prefixed needs",
		"x --produce a --dir " + dir: "is not empty",
	} {
		s.admin.Fails("user add --dir "+fresh+" "+line, want)
	}
	s.admin.Write(tenantTestPassword, "user", "set", "viewer")
	s.admin.Run("acl create --principal viewer --operation describe --cluster")
	s.as("viewer").Fails("user add x --produce a --dir "+fresh, "CLUSTER_AUTHORIZATION_FAILED")
	require.NoDirExists(t, fresh)
	require.JSONEq(t, "[]", s.admin.Run("acl list --principal x --json"))
	app.Write("2\n", "produce", "invoices") // its password is still valid
}

func TestACLCreateNotesWhatProbablyMatchesNothing(t *testing.T) {
	s := startTenantServer(t)
	s.admin.Write(tenantTestPassword, "user", "set", "billing")
	for flags, want := range map[string]string{
		"--principal billing --topic orders":          "^$",
		"--principal * --topic *":                     "^$",
		"--principal admin --topic ord --prefixed":    "^$",
		"--principal biling --topic orders":           "^note: there is no user biling; did you mean billing\\?\n$",
		"--principal CN=shop --topic orders":          "unless it logs in with a certificate",
		"--principal user:billing --topic orders":     "begins with User:",
		"--principal billing --topic orders*":         `^note: the \* in orders\* matches only .*--prefixed\n$`,
		"--principal billing --group * --prefixed=on": "matches only",
	} {
		_, notes := s.run("admin", strings.Fields("acl create --operation read,write "+flags)...)
		require.Regexp(t, want, notes, flags)
	}
}

func TestAPrincipalsACLsGoInOneCommand(t *testing.T) {
	s := startTenantServer(t)
	s.admin.Write(tenantTestPassword, "user", "set", "old")
	s.admin.Run("acl create --principal old --operation read,write --topic a --group g --prefixed")
	s.admin.Run("acl create --principal * --operation read --topic a")
	s.admin.Run("acl create --principal older --operation read --topic a")
	_, notes := s.run("admin", "user", "delete", "old")
	require.Contains(t, notes, "4 ACLs remain")
	for _, part := range []string{"--topic a", "--operation read", "--prefixed", "--deny", "--host 127.0.0.1"} {
		s.admin.Fails("acl delete --principal old "+part, "specify --principal")
	}
	require.Equal(t, 4, strings.Count(s.admin.Run("acl delete --principal old"), "User:old "))
	s.admin.Fails("acl delete --principal old", "no such ACL")
	s.admin.Run("acl delete --principal *")
	require.Regexp(t, `^PRINCIPAL.*\nUser:older .*\n$`, s.admin.Run("acl list"))
}

func TestConnectionListShowsWhoHoldsAnOldPassword(t *testing.T) {
	s := startTenantServer(t)
	_, notes := s.run("admin", "user", "set", "app")
	require.Empty(t, notes)
	require.NoError(t, s.client("app", kgo.ClientID("before")).Ping(s.context()))
	require.NotContains(t, s.admin.Run("connection list"), "old password")
	_, notes = s.run("admin", "user", "set", "app")
	require.Contains(t, notes, "weir connection list --of-user app")
	require.NoError(t, s.client("app", kgo.ClientID("after")).Ping(s.context()))
	require.Contains(t, s.admin.Run("connection list --search before"), "app (old password)")
	require.Regexp(t, ` app +- `, s.admin.Run("connection list --search after"))
}
