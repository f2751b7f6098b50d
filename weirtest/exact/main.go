// Command exact is go test with a deterministic Go runtime, in which a seed of weirtest.SimulateApp gives the same run
// every time, and in which clients may wait for mutexes. It takes the arguments of go test:
//
//	go run github.com/weirmq/weir/weirtest/exact -run TestBilling ./...
//
// It copies a few files of the runtime from the toolchain in use to a temporary directory, edits the copies, and passes
// them to go test as an overlay. The installed Go is not changed. The edits act only in the processes that run a seed,
// so other tests behave as usual. The first use compiles the standard library and every dependency again.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
)

func main() {
	err := run(os.Args[1:])
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		os.Exit(max(1, exit.ExitCode())) // go test has said why
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "exact:", err)
		os.Exit(2)
	}
}

// toolchain is what go env says.
type toolchain struct{ GOROOT, GOVERSION, GOMODCACHE, GOFLAGS string }

func run(args []string) error {
	tools, err := findToolchain()
	if err != nil {
		return err
	}
	if err := checkOverlayIsFree(append(strings.Fields(tools.GOFLAGS), args...)); err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "weirtest-exact-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }() // the system clears what stays
	root, err := replaceableRoot(tools, dir)
	if err != nil {
		return err
	}
	overlay, err := writeOverlay(root, tools.GOVERSION, dir)
	if err != nil {
		return err
	}
	test := exec.Command(filepath.Join(root, "bin", "go"), append([]string{"test", "-overlay=" + overlay}, args...)...)
	test.Env = append(os.Environ(), "WEIRTEST_EXACT="+tools.GOVERSION, "GOROOT="+root, "GOTOOLCHAIN=local")
	test.Stdout = os.Stdout
	test.Stderr = os.Stderr
	signal.Notify(make(chan os.Signal, 1), os.Interrupt) // go test gets it too, and the directory is removed after that
	return test.Run()
}

func findToolchain() (tools toolchain, _ error) {
	env := exec.Command("go", "env", "-json", "GOROOT", "GOVERSION", "GOMODCACHE", "GOFLAGS")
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
