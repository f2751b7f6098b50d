package awsfleet

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/fleet/ebsspec"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
)

// awsStub is the aws command of a scenario. It logs requests as world.respond does.
const awsStub = `
IFS=- read -ra words <<<"$2"
printf -v action %s "${words[@]^}"
declare -A given
shift 2
for arg; do
	case $arg in
	--force) given[force]=true ;;
	--no-force) given[force]=false ;;
	*DeleteOnTermination=false*) given[keep]=false ;;
	Name=attachment.instance-id*) exit ;;
	--*) name=${arg#--} ;;
	*) given[$name]=$arg ;;
	esac
done
[ "$action" = DescribeVolumes ] || echo $action ${given[volume-type]} ${given[size]} ${given[iops]} \
	${given[throughput]} ${given[client-token]} ${given[instance-id]} ${given[force]} ${given[keep]} >>"$STUBS/log"
if [ -s "$STUBS/error-$action" ]; then
	echo "An error occurred ($(<"$STUBS/error-$action")) when calling the $action operation: stub" >&2
	: >"$STUBS/error-$action"
	exit 254
fi
case $action in
CreateVolume) echo "$(<"$STUBS/created")" ;;
DescribeVolumes)
	mapfile -t responses <"$STUBS/responses"
	printf '%b\n' "${responses[0]}"
	((${#responses[@]} == 1)) || printf '%s\n' "${responses[@]:1}" >"$STUBS/responses"
	;;
esac`

const curlStub = `case ${!#} in */instance-id) echo ` + here + ` ;; */availability-zone) echo ` + testZone + ` ;; esac`

// text is a description as the aws command prints the script's query.
func (d description) text() string {
	if d.state == "" {
		return ""
	}
	word := map[bool]string{true: "True", false: "False"}
	line := strings.Join([]string{
		"vol-1", d.state, cmp.Or(d.zone, testZone), word[d.multiAttach], map[bool]string{true: "None", false: "yes"}[d.blank],
		cmp.Or(d.holder, "None"), cmp.Or(d.attachment, "None"), "/dev/sdf", word[d.ephemeral],
	}, "\t")
	if d.duplicated {
		line += `\n` + line
	}
	return line
}

// stubScriptCommands makes a directory of stubs the whole PATH, so that the script reaches no network and no device.
func stubScriptCommands(t *testing.T, s scenario) (dir string) {
	dir = t.TempDir()
	write := func(name, content string) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o700))
	}
	for _, name := range []string{"mkdir", "rmdir"} {
		path, err := exec.LookPath(name)
		require.NoError(t, err)
		require.NoError(t, os.Symlink(path, filepath.Join(dir, name)))
	}
	for name, body := range map[string]string{"aws": awsStub, "curl": curlStub, "sleep": ""} {
		write(name, "#!/bin/bash\n"+body+"\n")
	}
	for _, name := range commands {
		out, code := s.command(name)
		body := fmt.Sprintf("printf %%s '%s'\nexit %d\n", out, code)
		if slices.Contains(mutatingCommands, name) {
			body = "echo " + name + ` >>"$STUBS/log"` + "\n" + body
		}
		write(name, "#!/bin/sh\n"+body)
	}
	var responses strings.Builder
	for _, d := range s.responses {
		responses.WriteString(d.text() + "\n")
	}
	write("responses", responses.String())
	write("created", s.created)
	write("log", "")
	for action, code := range s.errors {
		write("error-"+action, code)
	}
	t.Setenv("PATH", dir)
	t.Setenv("STUBS", dir)
	return dir
}

func scriptVolumes(t *testing.T, s scenario, timeout time.Duration) (*oshost.Host, host.Volumes, string) {
	setEnv(t, serveNothing(t), nil)
	dir := stubScriptCommands(t, s)
	optional := func(n int32) string { return strings.TrimPrefix(fmt.Sprint(n), "0") }
	t.Setenv("EBS_TYPE", s.spec.Type)
	t.Setenv("EBS_IOPS", optional(s.spec.IOPS))
	t.Setenv("EBS_THROUGHPUT", optional(s.spec.Throughput))
	t.Setenv("EBS_MOUNT_DIR", mountDir(t))
	t.Setenv("EBS_FORCE_AFTER", map[bool]string{true: "0"}[s.force])
	h := newHost(t)
	volumes, err := h.ExecVolumes(oshost.ExecConfig{Script: "../../../../docs/examples/volumes-ebs.sh", Timeout: timeout})
	require.NoError(t, err)
	return h, volumes, dir
}

func TestExampleScript(t *testing.T) {
	for _, s := range scenarios() {
		t.Run(s.name, func(t *testing.T) {
			timeout := time.Hour
			if s.deadlined {
				timeout = 2 * time.Second // a third of it rounds down to no wait
			}
			h, volumes, dir := scriptVolumes(t, s, timeout)
			_, err := s.run(h.Root(), volumes)
			for tries := 0; s.want == done && errors.Is(err, host.ErrTimeout) && tries < 5; tries++ {
				_, err = s.run(h.Root(), volumes) // where EBS polls, the script leaves the retry to weir
			}
			log, errLog := os.ReadFile(filepath.Join(dir, "log"))
			require.NoError(t, errLog)
			var calls []string
			for line := range strings.Lines(string(log)) {
				calls = append(calls, strings.TrimSpace(line))
			}
			s.check(t, h, err, calls)
		})
	}
}

func TestExampleScriptRefusesBadSettings(t *testing.T) {
	for spec, want := range map[ebsspec.VolumeSpec]string{
		{Type: "io2"}: "requires EBS_IOPS",
		{Type: "io2", IOPS: 100, Throughput: 125}: "only to gp3",
		{Type: "gp3", IOPS: -1}:                   "whole numbers",
	} {
		h, volumes, _ := scriptVolumes(t, scenario{spec: spec}, time.Hour)
		err := volumes.Create(h.Root(), testUse, walBytes)
		require.ErrorContains(t, err, want)
		require.NotErrorIs(t, err, host.ErrTimeout)
	}
}

func TestExampleScriptKnowsTheTransientCodes(t *testing.T) {
	script, err := os.ReadFile("../../../../docs/examples/volumes-ebs.sh")
	require.NoError(t, err)
	list := regexp.MustCompile(`(?s)case \$code in(.*?)\) return 75`).FindSubmatch(script)
	require.NotNil(t, list)
	require.ElementsMatch(t, transientCodes, regexp.MustCompile(`[\w.]+`).FindAllString(string(list[1]), -1))
}
