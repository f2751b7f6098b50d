package migrate

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/cmd/weir/internal/admin"
	"github.com/weirmq/weir/cmd/weir/internal/clitest"
	"github.com/weirmq/weir/cmd/weir/internal/server"
)

const password = "a long test password"

// enforcing are the flags of a server that enforces ACLs.
var enforcing = []string{"--acls", "--acl-super-users", "User:admin"}

// secured is a server that asks for a login, and has the users admin and importer.
type secured struct {
	t                  *testing.T
	addr, passwordFile string
}

func tempFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func startSecured(t *testing.T, flags ...string) secured {
	s := secured{t: t, passwordFile: tempFile(t, password)}
	args := append([]string{
		"--listen", "127.0.0.1:0", "--sasl-mechanisms", "PLAIN",
		"--sasl-bootstrap-user", "admin", "--sasl-bootstrap-password-file", s.passwordFile,
	}, flags...)
	dir := t.TempDir()
	s.addr = clitest.StartNode(t, func(cfg *node.Config) {
		require.NoError(t, server.ApplyClientSettings(clitest.Host(t, dir, dir), args, cfg))
	}).Advertised()
	s.as("admin").Write(password, "user", "set", "importer")
	return s
}

func (s secured) as(user string, flags ...string) clitest.CLI {
	root := func() *cobra.Command { return clitest.Root(append(admin.Commands(), Command())...) }
	return clitest.New(s.t, root, append(flags, "--profile", "none", "-b", s.addr,
		"--user", user, "--password-file", s.passwordFile, "--sasl-mechanism", "PLAIN")...)
}

func (s secured) properties(user string) string {
	return tempFile(s.t, fmt.Sprintf("bootstrap.servers=%s\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"+
		"sasl.username=%s\nsasl.password=%s\n", s.addr, user, password))
}

func (s secured) grant(operations, resource string) {
	s.as("admin").Run("acl create --principal importer --operation " + operations + " " + resource)
}

// The grants are those of docs/reference/import.md. On the source they allow no change.
func TestDocumentedPermissionsSuffice(t *testing.T) {
	t.Parallel()
	kafka, weir := startSecured(t, enforcing...), startSecured(t, enforcing...)
	kafka.grant("read,describe-configs", "--topic t")
	kafka.grant("describe", "--group g")
	weir.grant("create,alter,alter-configs,write,read,delete", "--topic t")
	weir.grant("read", "--group g")
	owner := kafka.as("admin")
	owner.Run("topic create t")
	owner.Write("a\nb\n", "produce", "t")
	owner.Run("group reset g --topic t --to 1 --create")
	user := weir.as("importer", "--source-config", kafka.properties("importer"))
	user.Run("import plan")
	require.Contains(t, user.Run(runOnce), "caught up; groups: 1 copied")
	require.Regexp(t, `t +equal +2`, user.Run("import verify"))
	user.Run(promote)

	owner.Run("acl create --principal alice --operation read --topic t --deny")
	owner.Run("quota set --principal alice --producer-byte-rate 1MiB")
	kafka.grant("describe,describe-configs", "--cluster")
	user.Fails(runOnce+" --acls", "copied no ACL that allows anything")
	weir.grant("alter,alter-configs", "--cluster")
	user.Run(runOnce + " --acls --quotas")
	require.Regexp(t, `User:alice +\* +DENY +READ`, weir.as("admin").Run("acl list"))
	require.Regexp(t, `ALLOW +DESCRIBE +GROUP`, weir.as("admin").Run("acl list"))
	require.Equal(t, owner.Run("quota list"), weir.as("admin").Run("quota list"))
}

func TestRunOpensNothingThatACLsClose(t *testing.T) {
	t.Parallel()
	kafka := startSecured(t, enforcing...)
	kafka.as("admin").Write("salary\n", "produce", "payroll")
	kafka.grant("read,describe-configs", "--topic payroll")
	kafka.as("admin").Run("acl create --principal bob --operation read --topic pay --prefixed --deny")
	for _, c := range []struct {
		name        string
		flags       []string
		grant       string // an ACL on weir
		sourceUser  string
		refusal     string
		copiesAfter string
	}{
		{"no ACLs", nil, "", "admin", "weir enforces no ACLs", "--without-acls"},
		{"unreadable ACLs", nil, "", "importer", "CLUSTER_AUTHORIZATION_FAILED", "--without-acls"},
		{"open by default", append([]string{"--acl-allow-if-no-acl"}, enforcing...), "", "admin",
			"without --acl-allow-if-no-acl", "--without-acls"},
		{"a lost denial", enforcing, "--principal * --operation all --topic *", "admin", `denies "User:bob"`, "--acls"},
		{"another user's grant", enforcing, "--principal eve --operation read --topic *", "admin", "", ""},
		{"closed by default", enforcing, "", "importer", "", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			weir := startSecured(t, c.flags...)
			if c.grant != "" {
				weir.as("admin").Run("acl create " + c.grant)
			}
			user := weir.as("admin", "--source-config", kafka.properties(c.sourceUser))
			if c.refusal != "" {
				require.Regexp(t, "run will refuse.*"+c.refusal, user.Run("import plan"))
				user.Fails(runOnce, c.refusal)
				require.NotContains(t, weir.as("admin").Run("topic list"), "payroll")
			}
			require.Contains(t, user.Run(runOnce+" "+c.copiesAfter), "caught up")
		})
	}
}
