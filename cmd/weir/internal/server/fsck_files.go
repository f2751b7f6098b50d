package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/cmd/weir/internal/cli"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/objectstore"
)

// dirImage is a volume in a directory, read as it is. A directory that is missing has no files.
type dirImage string

// Files implements fsck.Image.
func (d dirImage) Files() []string {
	var list []string
	_ = filepath.WalkDir(string(d), func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			return nil // what cannot be listed cannot be read either, and is said there
		}
		if rel, err := filepath.Rel(string(d), path); err == nil && !e.IsDir() {
			list = append(list, filepath.ToSlash(rel))
		}
		return nil
	})
	return list
}

// Read implements fsck.Image.
func (d dirImage) Read(path string) ([]byte, error) {
	return os.ReadFile(filepath.Join(string(d), filepath.FromSlash(path)))
}

// Open implements fsck.Opener: rings are too large to be read as a whole.
func (d dirImage) Open(path string) (fsck.File, error) {
	f, err := os.Open(filepath.Join(string(d), filepath.FromSlash(path)))
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, err
	}
	return &sizedFile{f, info.Size()}, nil
}

type sizedFile struct {
	*os.File
	size int64
}

// Size implements fsck.File.
func (f *sizedFile) Size() int64 { return f.size }

// dirBucket is a file store (docs/internals/format/filestore.md), read without a session of its own: that would write.
type dirBucket struct{ root, prefix string }

// List implements fsck.Bucket.
func (b dirBucket) List() ([]fsck.Object, error) {
	var list []fsck.Object
	err := filepath.WalkDir(b.root, func(path string, e fs.DirEntry, err error) error {
		if err != nil {
			if path == b.root && errors.Is(err, fs.ErrNotExist) {
				return nil // nothing was ever put
			}
			return err
		}
		rel, err := filepath.Rel(b.root, path)
		if err != nil || e.IsDir() || strings.HasPrefix(e.Name(), ".") {
			return err
		}
		key, ours := strings.CutPrefix(filepath.ToSlash(rel), b.prefix)
		if !ours {
			return nil
		}
		info, err := e.Info()
		if err != nil {
			return err
		}
		list = append(list, fsck.Object{Key: key, Size: info.Size()})
		return nil
	})
	return list, err
}

// Get implements fsck.Bucket.
func (b dirBucket) Get(key string) ([]byte, error) {
	raw, err := os.ReadFile(filepath.Join(b.root, filepath.FromSlash(b.prefix+key)))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("%w: %w", fsck.ErrMissing, err)
	}
	return raw, err
}

// storeBucket is an object store behind a network.
type storeBucket struct {
	h      *oshost.Host
	store  objectstore.Store
	listed string // the prefix of the keys that List returns
}

// bucketCallMax bounds one call with its retries.
const bucketCallMax = 2 * time.Minute

// List implements fsck.Bucket.
func (b storeBucket) List() ([]fsck.Object, error) {
	return cli.OnHost(b.h, func(sc *host.Scope) ([]fsck.Object, error) {
		var list []fsck.Object
		for x, err := range objectstore.All(sc, b.store, b.listed, "") {
			if err != nil {
				return nil, err
			}
			list = append(list, fsck.Object{Key: x.Key, Size: x.Size})
		}
		return list, nil
	})
}

// Get implements fsck.Bucket.
func (b storeBucket) Get(key string) ([]byte, error) {
	return cli.OnHost(b.h, func(sc *host.Scope) ([]byte, error) {
		raw, err := objectstore.ReadAll(sc, b.store, key)
		if errors.Is(err, objectstore.ErrNotFound) {
			return nil, fmt.Errorf("%w: %w", fsck.ErrMissing, err)
		}
		return raw, err
	})
}

// openBucket opens what --objstore-config names, or the store under --data, for reading. Unlike a server it does not
// probe the store: that would write. It adds the WAL stores to o.
func (c *serverConfig) openBucket(h *oshost.Host, o *fsck.Options) (_ fsck.Bucket, err error) {
	if o.WALBuckets, err = c.walStore.buckets(h, c.clouds); err != nil {
		return nil, err
	}
	if o.ZonalBuckets, err = c.zonal.buckets(h, c.clouds); err != nil {
		return nil, err
	}
	if c.ObjStore == "" {
		return dirBucket{root: filepath.Join(c.Data, "store", "objects", "objects")}, nil
	}
	return c.clouds.openBucketWithin(h, c.ObjStore, "", bucketCallMax)
}

// openWALBucket opens a WAL store or a zonal store, of which fsck lists only the WALs. A listing of the whole store
// would fail on SeaweedFS, which treats keys as paths and so puts "wal/" before "wal-stores/", against key order.
func (c Clouds) openWALBucket(h *oshost.Host, path string, callMax time.Duration) (fsck.Bucket, error) {
	return c.openBucketWithin(h, path, walObjects, callMax)
}

// openBucketWithin returns a bucket that gives up on a call after callMax. It may omit the keys that do not begin with
// listed from its listing.
func (c Clouds) openBucketWithin(h *oshost.Host, path, listed string, callMax time.Duration) (fsck.Bucket, error) {
	cfg, err := readStoreFile(h, path)
	if err != nil {
		return nil, err
	}
	if cfg.Type == objectstore.TypeFilesystem {
		prefix := strings.Trim(cfg.Prefix, "/")
		if prefix != "" {
			prefix += "/"
		}
		return dirBucket{filepath.Join(cfg.Filesystem.Directory, "objects", "objects"), prefix}, nil
	}
	store, err := c.buildStore(h.Root(), h, cfg)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	store = objectstore.WithRetry(h, store, objectstore.Policy{Total: callMax})
	return storeBucket{h, store, listed}, nil
}
