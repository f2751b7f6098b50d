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
// must be empty, after the command has ended. announce is told if that command is going to take minutes.
func Command(ctx context.Context, place Place, scratch string, announce func(text string), args ...string,
) (*exec.Cmd, error) {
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
	goCommand := func(verb string, args ...string) *exec.Cmd {
		cmd := place.command(ctx, filepath.Join(root, "bin", "go"), append([]string{verb, "-overlay=" + overlay}, args...)...)
		cmd.Env = append(cmd.Environ(), Variable+"="+tools.GOVERSION, "GOROOT="+root, "GOTOOLCHAIN=local")
		return cmd
	}
	// If this fails, go test is going to say why.
	isStale, _ := goCommand("list", append(compilerFlags(args), "-f={{.Stale}}", simulatorPackage)...).Output()
	if strings.TrimSpace(string(isStale)) == "true" {
		announce(firstBuildNotice)
	}
	return goCommand("test", args...), nil
}

const (
	// simulatorPackage is in Go's build cache only once most of a first build is done.
	simulatorPackage = "github.com/weirmq/weir/weirtest"
	firstBuildNotice = "weirtest: building the standard library, the simulator and your dependencies for exact mode. " +
		"That takes a few minutes, once: Go's build cache keeps the result."
)

// compilerFlags returns the arguments of go test that select other entries of the build cache.
func compilerFlags(args []string) (flags []string) {
	for i, arg := range args {
		name, _, hasValue := strings.Cut(arg, "=")
		name = strings.Replace(name, "--", "-", 1)
		if !slices.Contains(repeatedFlags, name) {
			continue
		}
		flags = append(flags, arg)
		takesValue := name == "-tags" || strings.HasSuffix(name, "flags")
		if takesValue && !hasValue && i+1 < len(args) {
			flags = append(flags, args[i+1])
		}
	}
	return flags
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
