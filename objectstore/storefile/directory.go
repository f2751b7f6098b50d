package storefile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/weirmq/weir/objectstore"
)

// Directory resolves the directory of a FILESYSTEM store to an absolute, clean path with ~ expanded.
//
// Earlier releases stored "/x/a/" under /x/a/a and took ~ and $ literally. If a store exists at such a location,
// Directory returns it and sets legacy.
func Directory(configured string) (dir string, legacy bool, err error) {
	old, err := filepath.Abs(filepath.Join(filepath.Dir(configured), filepath.Base(configured)))
	if err != nil {
		return "", false, err
	}
	dir, expandErr := absolute(configured)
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

func absolute(path string) (string, error) {
	expanded, err := ExpandHome(path)
	if err != nil {
		return "", fmt.Errorf("directory %q: %w", path, err)
	}
	if strings.Contains(expanded, "\n") {
		return "", fmt.Errorf("directory %q has a line break; write it on one line", path)
	}
	return filepath.Abs(expanded)
}

// variable matches $NAME, ${NAME} and Kubernetes' $(NAME).
var variable = regexp.MustCompile(`\$[{(]?[A-Za-z_]`)

// ExpandHome replaces a leading ~ or $HOME by the home directory. It rejects ~user and other variables, which would
// otherwise become the names of directories. Its errors do not repeat the path.
func ExpandHome(path string) (string, error) {
	first, _, _ := strings.Cut(path, "/")
	var home string
	if first == "~" || first == "$HOME" || first == "${HOME}" {
		var err error
		if home, err = os.UserHomeDir(); err != nil {
			return "", fmt.Errorf("%w; use an absolute path", err)
		}
		path = path[len(first):]
	}
	switch {
	case strings.HasPrefix(path, "~"):
		return "", errors.New("~user is not expanded; use an absolute path")
	case variable.MatchString(path):
		return "", errors.New("variables other than a leading $HOME are not expanded; write the path in full")
	}
	return home + path, nil
}

// ResolvePath is ExpandHome, except that a path which exists as written stays as it is: earlier releases expanded
// nothing, and may have stored data there.
func ResolvePath(path string) (string, error) {
	if _, err := os.Lstat(path); err == nil {
		return path, nil
	}
	return ExpandHome(path)
}

// ResolveTLSFiles applies ResolvePath to the files of a tls_config.
func ResolveTLSFiles(c *objectstore.TLSConfig) (err error) {
	for _, path := range []*string{&c.CAFile, &c.CertFile, &c.KeyFile} {
		if *path, err = ResolvePath(*path); err != nil {
			return fmt.Errorf("a file in tls_config: %w", err)
		}
	}
	return nil
}
