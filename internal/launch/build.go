package launch

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// Build compiles the package pkg, relative to dir, into the file out.
func Build(dir, pkg, out string, flags ...string) error {
	cmd := exec.Command("go", slices.Concat([]string{"build", "-o", out}, flags, []string{pkg})...)
	cmd.Dir = dir
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build %s: %w\n%s", pkg, err, output)
	}
	return nil
}

// WithWeir is the body of a TestMain. It sets *binary to WEIR_BIN, or else to a temporary build of the repository at
// root, and returns the exit status of run.
func WithWeir(root string, binary *string, run func() int) int {
	if *binary = os.Getenv("WEIR_BIN"); *binary != "" {
		return run()
	}
	dir, err := os.MkdirTemp("", "weir-build-")
	if err == nil {
		defer func() { _ = os.RemoveAll(dir) }()
		*binary = filepath.Join(dir, "weir")
		err = Build(root, "./cmd/weir", *binary, "-buildvcs=auto") // reports name the commit
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	return run()
}
