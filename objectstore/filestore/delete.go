package filestore

import (
	"cmp"
	"errors"
	"path"
	"slices"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
)

// Delete implements objectstore.Store.
func (s *Store) Delete(sc *host.Scope, key string) error {
	if err := s.begin(sc, key); err != nil {
		return err
	}
	return s.deleteKeys(sc, []string{key})
}

// DeleteBatch implements objectstore.BatchDeleter. It syncs each directory once, and ends at the first failure.
func (s *Store) DeleteBatch(sc *host.Scope, keys []string) ([]bool, error) {
	for _, key := range keys {
		if err := s.begin(sc, key); err != nil {
			return nil, err
		}
	}
	if err := s.deleteKeys(sc, keys); err != nil {
		return nil, err
	}
	return slices.Repeat([]bool{true}, len(keys)), nil
}

// deleteKeys deletes the keys durably. Unless the volume is nearly full, the space of large objects is freed later.
func (s *Store) deleteKeys(sc *host.Scope, keys []string) error {
	freed := s.repayable(sc, keys)
	retained := make([]string, len(keys))
	_, paced := s.reclaim.spareSpace()
	for i := 0; paced && i < len(keys) && sc.Err() == nil; i++ {
		retained[i] = s.reclaim.retain(s.objectPath(keys[i]))
	}
	err := s.removeNames(sc, keys)
	if err == nil {
		s.room.repay(freed)
	}
	for i, temp := range retained {
		if temp == "" {
			continue
		}
		// After a failure, the keys before it are gone all the same, and freeing them together would stall the disk.
		durable := err == nil || s.syncIfRemoved(keys[i])
		if !durable || !s.reclaim.adopt(temp) {
			_ = s.vol.Remove(temp) // what cannot be removed now is removed by New
		}
	}
	return err
}

// syncIfRemoved reports whether key has no file, and makes that durable.
func (s *Store) syncIfRemoved(key string) bool {
	f, err := s.vol.Open(s.objectPath(key), host.ReadOnly)
	if err == nil {
		_ = f.Close() // read only: a failed close loses nothing
		return false
	}
	return s.absent(key, err) && s.syncNearest(s.objectPath(key)) == nil
}

// removeNames removes the keys' files, syncs their directories and prunes the empty ones. Each phase ends before the
// next begins, so that a journalling file system commits once.
func (s *Store) removeNames(sc *host.Scope, keys []string) error {
	var onePerDir []string
	seen := map[string]bool{}
	for _, key := range keys {
		if err := sc.Err(); err != nil {
			return s.fail(objectstore.OpDelete, key, err)
		}
		if err := s.vol.Remove(s.objectPath(key)); err != nil {
			if s.fileAbove(key) != "" {
				continue // below an object there is nothing, and no directory to sync
			}
			if !s.absent(key, err) {
				return s.fail(objectstore.OpDelete, key, err)
			}
		}
		if dir := path.Dir(key); !seen[dir] {
			seen[dir] = true
			onePerDir = append(onePerDir, key)
		}
	}
	for _, key := range onePerDir {
		if err := cmp.Or(s.syncNearest(s.objectPath(key)), sc.Err()); err != nil {
			return s.fail(objectstore.OpDelete, key, err)
		}
	}
	for _, key := range onePerDir {
		if err := s.prune(sc, s.objectPath(key)); err != nil {
			return s.fail(objectstore.OpDelete, key, err)
		}
	}
	return nil
}

// syncNearest syncs the lowest directory above p that exists.
func (s *Store) syncNearest(p string) error {
	for _, dir := range parents(p, s.objects()) {
		if err := s.vol.SyncDir(dir); !errors.Is(err, host.ErrNotExist) {
			return err
		}
	}
	return nil
}

// prune removes the directories above p that are empty, as far as that succeeds. It needs no sync: an
// empty directory that a crash brings back holds nothing.
func (s *Store) prune(sc *host.Scope, p string) error {
	if err := s.names.Acquire(sc, 1); err != nil {
		return err
	}
	defer s.names.Release(1)
	for _, dir := range parents(p, s.objects()) {
		if dir == s.objects() || !s.removeEmpty(dir) {
			return nil
		}
	}
	return nil
}

// removeEmpty removes dir if it is an empty directory, or one with nothing in it but a marker that a crash
// left there, and reports whether the directory above may be empty now.
func (s *Store) removeEmpty(dir string) bool {
	entries, err := s.vol.List(dir)
	if errors.Is(err, host.ErrNotExist) {
		return true
	}
	if err != nil || len(entries) > 1 || len(entries) == 1 && entries[0].Name != dirMarker {
		return false
	}
	if len(entries) == 1 && s.removeQuietly(path.Join(dir, dirMarker)) != nil {
		return false
	}
	return s.removeQuietly(dir) == nil
}
