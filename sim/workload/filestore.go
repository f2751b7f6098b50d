package workload

import (
	"fmt"
	"strings"

	"github.com/weirmq/weir/broker/fsck"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/sim"
)

const (
	storeVolume = "store"
	objectsDir  = "objects/objects/" // of the node's default store on that volume
)

// drawFileStore gives a quarter of the runs that corrupt no data the node's default store. Its faults are those of the
// disk. The operator's mistakes need a bucket that is separate from the data directory.
func (s *Settings) drawFileStore(seed uint64) {
	if s.Beyond == nil && len(s.Ring) == 0 && stream(seed, "file store", 0).IntN(4) == 0 {
		s.Node.FileStore, s.Node.ObjectWAL, s.Mistakes = true, false, MistakeSettings{}
	}
}

// store returns the store to configure; nil makes the node open its file store.
func (r *run) store(h host.Host) objectstore.Store {
	if r.settings.Node.FileStore {
		return nil
	}
	return r.w.Store(h)
}

// bucket returns the store's objects as a power loss would leave them.
func (r *run) bucket() fsck.Bucket {
	if r.settings.Node.FileStore {
		return fileBucket{diskImage{r.m.Volume(storeVolume)}}
	}
	return bucketImage{r.w}
}

// objectKeys returns the keys that the node can see, durable or not.
func (r *run) objectKeys() []string {
	if r.settings.Node.FileStore {
		return keysOf(r.m.Volume(storeVolume).Files())
	}
	return bucketKeys(r.w)
}

// countFilePut counts the call that gives an object its name.
func (r *run) countFilePut(c sim.Call) {
	if (c.Op == sim.OpLink || c.Op == sim.OpRename) && strings.Contains(c.Target, "/"+storeVolume+":") {
		r.puts++
	}
}

func keysOf(paths []string) (keys []string) {
	for _, path := range paths {
		if key, ok := strings.CutPrefix(path, objectsDir); ok && !strings.HasSuffix(path, "/.dir") {
			keys = append(keys, key)
		}
	}
	return keys
}

// fileBucket is the durable part of a file store.
type fileBucket struct{ disk diskImage }

func (b fileBucket) List() (list []fsck.Object, err error) {
	for _, key := range keysOf(b.disk.Files()) {
		data, err := b.Get(key)
		if err != nil {
			return nil, err
		}
		list = append(list, fsck.Object{Key: key, Size: int64(len(data))})
	}
	return list, nil
}

func (b fileBucket) Get(key string) ([]byte, error) {
	data, err := b.disk.Read(objectsDir + key)
	if err != nil {
		return nil, fmt.Errorf("%w: %s", fsck.ErrMissing, key)
	}
	return data, nil
}
