// Command overlay applies the edits in fault/mutant/edits to copies of the source files and writes the copies,
// with an overlay.json for `go build -overlay`, to a directory. It never changes the source tree. Run it from the
// repository root:
//
//	go run ./fault/mutant/overlay bin/overlay
//
// docs/internals/simulation.md describes the edit format. Concurrent runs need separate output directories.
package main

import (
	"fmt"
	"os"

	"github.com/weirmq/weir/fault/mutant/internal/edited"
)

func main() {
	if len(os.Args) != 2 {
		fmt.Fprintln(os.Stderr, "usage: go run ./fault/mutant/overlay OUTPUT-DIRECTORY")
		os.Exit(2)
	}
	if err := writeOverlay(os.Args[1]); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func writeOverlay(dir string) error {
	root, err := os.Getwd()
	if err != nil {
		return err
	}
	files, err := mutate(os.DirFS(root), root)
	if err != nil {
		return err
	}
	_, err = edited.WriteOverlay(dir, files)
	return err
}
