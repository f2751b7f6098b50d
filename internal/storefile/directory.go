package storefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

// Directory resolves the directory of a FILESYSTEM store to an absolute, clean path with ~ expanded.
//
// Earlier releases stored "/x/a/" under /x/a/a and took ~ literally. If a store exists at such a location, Directory
// returns it and sets legacy.
func Directory(configured string) (dir string, legacy bool, err error) {
	old, err := filepath.Abs(filepath.Join(filepath.Dir(configured), filepath.Base(configured)))
	if err != nil {
		return "", false, err
	}
	dir, expandErr := expand(configured)
	if dir == old {
		return dir, false, nil
	}
	switch _, err := os.Stat(filepath.Join(old, "objects", "objects")); {
	case err == nil:
		return old, true, nil
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ENOTDIR):
		return "", false, fmt.Errorf("look for existing objects: %w", err)
	}
	return dir, false, expandErr
}

func expand(path string) (string, error) {
	first, rest, _ := strings.Cut(path, "/")
	switch {
	case first == "~":
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("directory %q: %w; use an absolute path", path, err)
		}
		path = filepath.Join(home, rest)
	case strings.HasPrefix(first, "~"):
		return "", fmt.Errorf("directory %q: ~user is not expanded; use an absolute path", path)
	}
	return filepath.Abs(path)
}
