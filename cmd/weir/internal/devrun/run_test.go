//go:build integration

package devrun_test

import (
	"bufio"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/harness/launch"
)

var weir string

func TestMain(m *testing.M) { os.Exit(launch.WithWeir("../../../..", &weir, m.Run)) }

// devRun returns the command, and the directory that it has for temporary files. A script finds weir in $0.
func devRun(t *testing.T, args ...string) (cmd *exec.Cmd, temporary string) {
	temporary = t.TempDir()
	cmd = exec.CommandContext(t.Context(), weir, append([]string{"dev", "run"}, args...)...)
	cmd.Env = append(os.Environ(), "TMPDIR="+temporary)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // without a terminal, as in CI
	return cmd, temporary
}

func requireNothingLeft(t *testing.T, temporary string) {
	entries, err := os.ReadDir(temporary)
	require.NoError(t, err)
	for _, entry := range entries {
		require.Regexp(t, `^weir-dev-run-seed-.*\.html$`, entry.Name(), "only the page of a failure stays")
	}
	commandLines, err := filepath.Glob("/proc/[0-9]*/cmdline")
	require.NoError(t, err)
	for _, file := range commandLines {
		line, _ := os.ReadFile(file) // the process may have ended
		require.NotContains(t, string(line), temporary)
	}
}

const produceAndCount = `
for i in $(seq 12); do until echo $i | "$0" produce orders; do :; done; done
python3 -c 'import os, urllib.request as r
r.build_opener(r.ProxyHandler({})).open(os.environ["WEIRTEST_CONTROL"] + "/heal", b"")' || exit 1
echo "distinct: $("$0" consume orders -e | sort -u | wc -l), amqp: $WEIRTEST_AMQP"
exit 3`

func TestDevRunInjectsFaultsAndReturnsTheCommandsStatus(t *testing.T) {
	cmd, temporary := devRun(t, "--seed", "2", "--longest-outage", "300ms", "--", "sh", "-c", produceAndCount, weir)
	output, _ := cmd.CombinedOutput()
	require.Equal(t, 3, cmd.ProcessState.ExitCode(), "%s", output)
	require.Regexp(t, `distinct: 12, amqp: (127.0.0.1:\d+,?){3}\n`, string(output))
	require.Regexp(t, `(?s)^Starting a cluster for seed 2.*Timeline of seed 2.*FAULT \d+ +at request \d+, `+
		`.*every broker serves.*not their timing:\n.* dev run --seed 2 --longest-outage 300ms -- sh -c '`, string(output))
	requireNothingLeft(t, temporary)
}

func TestDevRunHasEachKindOfFault(t *testing.T) {
	kinds := map[string]string{
		"kills": "is killed", "notices": "termination notice", "moves": "moves from broker",
		"silences": "nothing passes|stands still", "lost-responses": "is lost|resets",
	}
	for kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			args := []string{"--seed", "1", "--longest-outage", "300ms"}
			for other := range kinds {
				if other != kind {
					args = append(args, "--without", other)
				}
			}
			cmd, _ := devRun(t, append(args, "sh", "-c", produceAndCount, weir)...)
			output, _ := cmd.CombinedOutput()
			require.Contains(t, string(output), "distinct: 12,")
			for other, text := range kinds {
				require.Equal(t, other == kind, regexp.MustCompile("FAULT.*("+text+")").Match(output), "%s\n%s", other, output)
			}
		})
	}
}

func TestDevRunRunsSeedsUntilOneFails(t *testing.T) {
	const failTheThirdRun = `echo >>"$0"; test "$(wc -l <"$0")" -ne 3`
	dir := filepath.Join(t.TempDir(), "clusters")
	runs := filepath.Join(t.TempDir(), "runs")
	cmd, _ := devRun(t, "--dir", dir, "--seeds", "4..9", "sh", "-c", failTheThirdRun, runs)
	output, _ := cmd.CombinedOutput()
	require.Equal(t, 1, cmd.ProcessState.ExitCode(), "%s", output)
	require.Regexp(t, `(?s)for seed 4.*for seed 5.*for seed 6.* dev run --seed 6 -- sh[^\n]*\n[^\n]*seed-6-\d+\.html\n$`,
		string(output))
	require.DirExists(t, filepath.Join(dir, "seed-6"))
	require.NoDirExists(t, filepath.Join(dir, "seed-7"))

	cmd, temporary := devRun(t, "--seeds", "1-2", "true")
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)
	require.Contains(t, string(output), "has passed the seeds 1 to 2")
	requireNothingLeft(t, temporary)
}

// twoSetUps creates topics before any work, and again after work that has not been healed.
const twoSetUps = `
create() { for i in $(seq 15); do "$0" topic create "$1-$i" >/dev/null || exit 1; done; }
create first
for i in $(seq 12); do until echo $i | "$0" produce first-1; do :; done; done
python3 -c 'import os, urllib.request as r
r.build_opener(r.ProxyHandler({})).open(os.environ["WEIRTEST_CONTROL"] + "/resume", b"")' || exit 1
create second`

func TestDevRunSparesEachSetUp(t *testing.T) {
	cmd, _ := devRun(t, "--seeds", "1..3", "--longest-outage", "300ms", "--", "sh", "-c", twoSetUps, weir)
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)
	for _, timeline := range strings.Split(string(output), "Timeline of seed")[1:] {
		before, work, _ := strings.Cut(timeline, "the set-up has ended")
		work, after, _ := strings.Cut(work, "the faults have ended")
		require.Contains(t, work, "FAULT")
		require.NotContains(t, before+after, "FAULT")
	}
}

func TestDevRunRebalancesAGroup(t *testing.T) {
	const consume = `"$0" topic create orders -p 3 && seq 30 | "$0" produce orders || exit 1
timeout 20 "$0" consume orders --group billing >/dev/null; true`
	others := "kills,notices,moves,silences,lost-responses"
	cmd, _ := devRun(t, "--seed", "1", "--without", others, "--", "sh", "-c", consume, weir)
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)
	require.Regexp(t, `FAULT.*the group "billing"`, string(output))
}

func TestDevRunLeavesNothingAfterASignal(t *testing.T) {
	cmd, temporary := devRun(t, "sh", "-c", `setsid sh -c 'trap "" TERM; echo $$; exec sleep 600' & wait`)
	var report strings.Builder
	cmd.Stderr = &report
	stdout, err := cmd.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, cmd.Start())
	line, err := bufio.NewReader(stdout).ReadString('\n')
	require.NoError(t, err)
	straggler, err := strconv.Atoi(strings.TrimSpace(line))
	require.NoError(t, err)
	require.NoError(t, cmd.Process.Signal(syscall.SIGTERM))
	_ = cmd.Wait()
	require.Equal(t, 128+int(syscall.SIGTERM), cmd.ProcessState.ExitCode(), report.String())
	require.Regexp(t, `(?s)has sent no request.* dev run --seed \d+ -- sh -c`, report.String())
	requireNothingLeft(t, temporary)
	require.Eventually(t, func() bool {
		status, err := os.ReadFile("/proc/" + strconv.Itoa(straggler) + "/stat")
		return err != nil || strings.Contains(string(status), ") Z ")
	}, time.Minute, 10*time.Millisecond)
}

func TestDevRunNamesEachMistake(t *testing.T) {
	for _, c := range []struct {
		args   string
		status int
		want   string
	}{
		{"--seed 1", 1, "name the command to run"},
		{"--seed 1 --seeds 1..2 true", 1, "give only one of them"},
		{"--seeds 3..2 true", 1, "the last is less than the first"},
		{"--seeds all true", 1, "expected A..B"},
		{"--without crashes true", 1, "use any of kills, notices"},
		{"--longest-outage 0s true", 1, "must be positive"},
		{"no-such-command", 127, "no-such-command"},
		{"--dir . true", 125, "is not empty"},
		{"--brokers 0 true", 125, "0 brokers"},
		{"--set sasl-mechanisms=PLAIN true", 125, "add --without moves"},
		{"--set lease=soon true", 125, "the cluster has not started"},
	} {
		cmd, temporary := devRun(t, strings.Fields(c.args)...)
		output, _ := cmd.CombinedOutput()
		require.Equal(t, c.status, cmd.ProcessState.ExitCode(), "%s: %s", c.args, output)
		require.Contains(t, string(output), c.want)
		requireNothingLeft(t, temporary)
	}
}
