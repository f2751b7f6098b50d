package clusterinit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// tree is the files and directories to create, in order.
type tree []entry

type entry struct {
	path string
	mode fs.FileMode
	data []byte
}

func (t *tree) dir(path string) { *t = append(*t, entry{path, fs.ModeDir | 0o700, nil}) }

func (t *tree) public(dir, name string, data []byte) {
	*t = append(*t, entry{filepath.Join(dir, name), 0o644, data})
}

func (t *tree) secret(dir, name string, data []byte) {
	*t = append(*t, entry{filepath.Join(dir, name), 0o600, data})
}

func (t *tree) keyPair(dir, name string, pair keyPair) {
	t.public(dir, name+".crt", pair.cert)
	t.secret(dir, name+".key", pair.key)
}

// missingDirs adds a directory and its parents, as far as they do not exist.
func (t *tree) missingDirs(path string) {
	if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) {
		t.missingDirs(filepath.Dir(path))
		t.dir(path)
	}
}

// write creates all entries or none.
func (t tree) write() error {
	for i, e := range t {
		if err := e.create(); err != nil {
			return errors.Join(fmt.Errorf("%w; nothing was written", err), t[:i].remove())
		}
	}
	return nil
}

func (t tree) remove() (err error) {
	for _, e := range slices.Backward(t) {
		err = errors.Join(err, os.Remove(e.path))
	}
	return err
}

func (e entry) create() error {
	if e.mode.IsDir() {
		return os.Mkdir(e.path, e.mode.Perm())
	}
	f, err := os.OpenFile(e.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, e.mode)
	if err != nil {
		return err
	}
	_, err = f.Write(e.data)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return errors.Join(err, os.Remove(e.path))
	}
	return nil
}
