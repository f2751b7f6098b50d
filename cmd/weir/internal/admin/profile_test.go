package admin

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/cmd/weir/internal/clitest"
)

const (
	localProfile = "weir-cluster/client/profile.yaml"
	refusedGuess = "does not guess its cluster"
)

func writeProfile(t *testing.T, path, addr string) {
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(t, os.WriteFile(path, []byte("broker: "+addr+"\ncluster: "+addr+"\n"), 0o600))
}

func TestACommandThatDestroysDoesNotGuessItsCluster(t *testing.T) {
	_, addr := startCLI(t)
	clitest.InNewDirectory(t)
	writeProfile(t, localProfile, addr)
	require.NoError(t, os.Mkdir("weir-data", 0o700))
	weir := newCLI(t)
	weir.Run("topic create t")
	for _, line := range []string{
		"topic delete t", "topic alter t -c retention.ms=1", "config alter -c log.retention.ms=1", "group delete g",
		"group reset g --to end", "queue purge q", "queue redrive q", "vhost delete v", "session delete s",
		"connection close 1", "user delete u", "user set u", "user key delete u k", "acl delete", "quota delete",
		"tenant delete x", "tenant remove-user x u", "broker fence 1", "broker forget 1", "broker drain 1",
		"cluster remove 1", "cluster upgrade", "produce t -Z", "consume t -e -g g",
	} {
		weir.Fails(line, refusedGuess)
	}
	for _, line := range []string{
		"topic describe t", "produce t", "consume t -e", "queue list",
		"topic alter t -p 2 --profile weir-cluster", "topic alter t -p 3 -b " + addr,
	} {
		weir.Run(line)
	}
	t.Setenv("WEIR_PROFILE", "weir-cluster")
	weir.Run("topic delete t")
}

func TestOnlyASignOfAnotherClusterMakesAProfileAGuess(t *testing.T) {
	_, addr := startCLI(t)
	other := clitest.FreeAddr(t)
	const ownProfile = "config/weir/profile.yaml"
	for _, c := range []struct {
		name, dir, local, own string
		named                 string // the profile that is used, or "" for a refusal
	}{
		{name: "only the directory's", local: addr, named: localProfile},
		{name: "only the user's", own: addr, named: ownProfile},
		{name: "a copy", local: addr, own: addr, named: localProfile},
		{name: "two profiles", local: addr, own: other},
		{name: "a development cluster", local: addr, dir: "weir-dev"},
		{name: "a server beside the user's", own: addr, dir: "weir-data"},
	} {
		t.Run(c.name, func(t *testing.T) {
			clitest.InNewDirectory(t)
			config, err := filepath.Abs("config")
			require.NoError(t, err)
			t.Setenv("XDG_CONFIG_HOME", config)
			for path, addr := range map[string]string{localProfile: c.local, ownProfile: c.own} {
				if addr != "" {
					writeProfile(t, path, addr)
				}
			}
			require.NoError(t, os.MkdirAll("./"+c.dir, 0o700))
			var stderr strings.Builder
			root := rootCommand()
			root.SetErr(&stderr)
			_, err = clitest.Execute(root, "", "config", "alter", "--reset", "log.retention.ms")
			if c.named == "" {
				require.ErrorContains(t, err, refusedGuess)
				return
			}
			require.NoError(t, err)
			require.Regexp(t, "^using the profile .*"+c.named+"\n$", stderr.String())
		})
	}
}

func TestWeirBrokerIsASignOfAnotherCluster(t *testing.T) {
	clitest.InNewDirectory(t)
	writeProfile(t, localProfile, clitest.FreeAddr(t))
	t.Setenv("WEIR_BROKER", clitest.FreeAddr(t))
	newCLI(t).Fails("broker fence 1", refusedGuess)
}
