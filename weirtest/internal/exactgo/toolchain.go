package exactgo

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// Variable is set, to the version of Go, for the tests that a Command runs.
const Variable = "WEIRTEST_EXACT"

// Place is where the go command runs. Its zero value is the current directory and environment.
type Place struct {
	Dir string
	Env []string
}

func (p Place) command(ctx context.Context, program string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = p.Dir
	cmd.Env = p.Env
	return cmd
}

// toolchain is what go env says.
type toolchain struct{ GOROOT, GOVERSION, GOMODCACHE, GOFLAGS string }

// Command returns go test with some arguments, on the edited runtime. The caller removes the directory scratch, which
// must be empty, after the command has ended.
func Command(ctx context.Context, place Place, scratch string, args ...string) (*exec.Cmd, error) {
	tools, err := findToolchain(ctx, place)
	if err != nil {
		return nil, err
	}
	if err := checkOverlayIsFree(append(strings.Fields(tools.GOFLAGS), args...)); err != nil {
		return nil, err
	}
	root, err := replaceableRoot(tools, scratch)
	if err != nil {
		return nil, err
	}
	overlay, err := writeOverlay(root, tools.GOVERSION, scratch)
	if err != nil {
		return nil, err
	}
	args = append([]string{"test", "-overlay=" + overlay}, args...)
	test := place.command(ctx, filepath.Join(root, "bin", "go"), args...)
	test.Env = append(test.Environ(), Variable+"="+tools.GOVERSION, "GOROOT="+root, "GOTOOLCHAIN=local")
	return test, nil
}

func findToolchain(ctx context.Context, place Place) (tools toolchain, _ error) {
	env := place.command(ctx, "go", "env", "-json", "GOROOT", "GOVERSION", "GOMODCACHE", "GOFLAGS")
	var complaint strings.Builder
	env.Stderr = &complaint
	output, err := env.Output()
	if err != nil {
		return tools, fmt.Errorf("go env: %v %s", err, complaint.String())
	}
	return tools, json.Unmarshal(output, &tools)
}

func checkOverlayIsFree(args []string) error {
	isOverlay := func(arg string) bool {
		name, _, _ := strings.Cut(arg, "=")
		return name == "-overlay" || name == "--overlay"
	}
	if slices.ContainsFunc(args, isOverlay) {
		return errors.New("go test takes one overlay, and exact mode needs that; remove -overlay from the arguments " +
			"and from GOFLAGS")
	}
	return nil
}

// replaceableRoot returns a path of the toolchain under which an overlay may replace files. The go command refuses that
// within the module cache, where it keeps the toolchains that it has downloaded, so those get a link in dir.
func replaceableRoot(tools toolchain, dir string) (string, error) {
	if tools.GOMODCACHE == "" || !strings.HasPrefix(tools.GOROOT, tools.GOMODCACHE+string(filepath.Separator)) {
		return tools.GOROOT, nil
	}
	link := filepath.Join(dir, "goroot")
	return link, os.Symlink(tools.GOROOT, link)
}
