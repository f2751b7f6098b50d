package repocheck

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// verifiedClone is a Git repository with one empty commit, in which tests run .ci/verify.
type verifiedClone struct {
	t                    *testing.T
	dir, script, results string
}

func newVerifiedClone(t *testing.T) verifiedClone {
	script, err := filepath.Abs(".ci/verify")
	require.NoError(t, err)
	c := verifiedClone{t: t, dir: t.TempDir(), script: script, results: t.TempDir()}
	out, err := c.run("sh", "-c", "git init -q && git -c user.name=t -c user.email=t commit -q --allow-empty -m start")
	require.NoError(t, err, out)
	return c
}

func (c verifiedClone) run(command string, args ...string) (string, error) {
	cmd := exec.CommandContext(c.t.Context(), command, args...)
	cmd.Dir = c.dir
	// Without the settings of the make that runs this test.
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "RESULTS=" + c.results}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (c verifiedClone) verify(args ...string) (string, error) {
	return c.run(c.script, append([]string{c.results}, args...)...)
}

func (c verifiedClone) writeMakefile(text string) {
	require.NoError(c.t, os.WriteFile(filepath.Join(c.dir, "Makefile"), []byte(text), 0o644))
}

func TestVerifyRepeatsOnlyWhatHasNotPassedOnThisSource(t *testing.T) {
	const makefile = "first:\n\t@echo ran first\nsecond:\n\t@echo ran second; "
	c := newVerifiedClone(t)
	c.writeMakefile(makefile + "false\n")
	out, err := c.verify("second", "first")
	require.Error(t, err)
	require.Regexp(t, `(?s)ran second.*ran first.*first +passed.*second +failed`, out)

	out, err = c.verify("second", "first")
	require.Error(t, err)
	require.Contains(t, out, "ran second")
	require.NotContains(t, out, "ran first")

	c.writeMakefile(makefile + "true\n")
	out, err = c.verify("second", "first")
	require.NoError(t, err, out)
	require.Contains(t, out, "ran first", "the source has changed")
}

func TestVerifyFailsIfTheSourceChangesDuringTheRun(t *testing.T) {
	c := newVerifiedClone(t)
	c.writeMakefile("before:\n\t@true\nedit:\n\t@echo text >new-file\nafter:\n\t@true\n")
	out, err := c.verify("before", "edit", "after")
	require.Error(t, err, out)
	require.Contains(t, out, "the source has changed since these began: before edit;")

	out, err = c.verify("before", "edit", "after")
	require.NoError(t, err, "the second edit leaves the file as it is: %s", out)
	require.Contains(t, out, "make after has passed")
}

func TestVerifyRunsTheLastTargetsAfterBothGroups(t *testing.T) {
	c := newVerifiedClone(t)
	// Each of the first two waits for the other, so they end only if they run at the same time.
	c.writeMakefile(`
front:
	@until test -e $(RESULTS)/back.log; do sleep 0.01; done
back:
	@until test -e $(RESULTS)/front.result; do sleep 0.01; done; sleep 0.2; echo output of back; false
last:
	@test -e $(RESULTS)/back.result
`)
	out, err := c.verify("front", "--background", "back", "--then", "last")
	require.Error(t, err)
	require.Regexp(t, `(?s)back +failed.*front +passed.*last +passed.*failed: back;`, out)
	log, err := os.ReadFile(filepath.Join(c.results, "back.log"))
	require.NoError(t, err)
	require.Contains(t, string(log), "output of back")

	out, err = c.verify("--background", "--then", "last")
	require.NoError(t, err, "a target that was not asked for does not count: %s", out)
}
