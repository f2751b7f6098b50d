package storage

import (
	"encoding/binary"
	"uuid"

	"github.com/weirmq/weir/broker/objects/manifest"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/wal/stream"
)

const offlineManifestBytes = 32 << 20

// NewOfflineEngine returns an engine that reads the streams of a cluster that is not running.
func NewOfflineEngine(h host.Host, cfg stream.Config, store objectstore.Store, s *metadata.State) *stream.Engine {
	cluster, _ := s.Cluster()
	return stream.NewOfflineEngine(h, cfg, store, &catalog{
		meta: metadata.Fixed(s), cluster: cluster, manifests: manifest.NewReader(h, store, cluster, offlineManifestBytes),
	})
}

// WriterID returns the identity that a broker epoch stamps on its objects.
func WriterID(cluster uuid.UUID, broker int32, epoch int64) (id stream.WriterID) {
	copy(id[:16], cluster[:])
	binary.BigEndian.PutUint32(id[16:], uint32(broker))
	binary.BigEndian.PutUint64(id[20:], uint64(epoch))
	return id
}
