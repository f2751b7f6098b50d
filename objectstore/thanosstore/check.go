package thanosstore

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/thanos-io/objstore/providers/azure"
	"github.com/thanos-io/objstore/providers/gcs"

	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
)

// Check refuses unknown, malformed and missing settings of a GCS, Azure or OSS store, and returns its TLS settings.
// It accepts other types. Unlike Open, it reads no file and looks for no credentials, so it suits a machine that is
// not a node.
func Check(file *storefile.File) (objectstore.TLSConfig, error) {
	switch file.Type {
	case storefile.TypeGCS:
		var cfg gcs.Config
		if err := storefile.Decode(file, &cfg); err != nil {
			return objectstore.TLSConfig{}, err
		}
		if cfg.ServiceAccount != "" && !json.Valid([]byte(cfg.ServiceAccount)) {
			return objectstore.TLSConfig{}, errors.New("service_account must hold the key's JSON, not its path")
		}
		return objectstore.TLSConfig(cfg.HTTPConfig.TLSConfig), required(file, "bucket", cfg.Bucket)
	case storefile.TypeAzure:
		var cfg azure.Config
		if err := storefile.Decode(file, &cfg); err != nil {
			return objectstore.TLSConfig{}, err
		}
		return objectstore.TLSConfig(cfg.HTTPConfig.TLSConfig),
			required(file, "storage_account and container", cfg.StorageAccountName, cfg.ContainerName)
	case storefile.TypeOSS:
		cfg, err := readOSSConfig(file)
		return objectstore.TLSConfig(cfg.HTTPConfig.TLSConfig), err
	}
	return objectstore.TLSConfig{}, nil
}

func required(file *storefile.File, names string, values ...string) error {
	if slices.Contains(values, "") {
		return fmt.Errorf("type %s needs %s under config", file.Type, names)
	}
	return nil
}
