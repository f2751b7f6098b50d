package server

import (
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
)

// ReadStore reads a store's URL or file as a new server reads --objstore-config.
func (c Clouds) ReadStore(h host.Host, value string) (*storefile.File, error) {
	file, err := readStoreFile(h, value)
	if err != nil {
		return nil, err
	}
	_, err = c.CheckStoreFile(file)
	return file, err
}

// OpenWholeStore returns the adapter of the store that file configures, without its prefix. It sends no request to a
// remote store.
func (c Clouds) OpenWholeStore(sc *host.Scope, h host.Host, file *storefile.File) (objectstore.Store, error) {
	whole := *file
	whole.Prefix = ""
	return c.buildStore(sc, h, &whole)
}
