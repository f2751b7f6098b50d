package thanosstore

import (
	"fmt"
	"time"

	"github.com/thanos-io/objstore/exthttp"

	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
	"github.com/weirmq/weir/objectstore/storehttp"
)

// component identifies weir in User-Agent headers.
const component = "weir"

// Open returns the store that file configures, without its prefix. It sends no request to the bucket.
func Open(file *storefile.File) (*Store, error) {
	switch file.Type {
	case storefile.TypeGCS:
		return openGCS(file)
	case storefile.TypeAzure:
		return openAzure(file)
	case storefile.TypeOSS:
		return openOSS(file)
	}
	return nil, fmt.Errorf("type %s has no Thanos adapter", file.Type)
}

// newTransport builds weir's transport, which detects stalled connections, from a Thanos http_config.
func newTransport(cfg exthttp.HTTPConfig) (*storehttp.Pool, error) {
	tls := objectstore.TLSConfig(cfg.TLSConfig)
	if err := storefile.ResolveTLSFiles(&tls); err != nil {
		return nil, err
	}
	transport, err := storehttp.NewTransport(objectstore.HTTPConfig{
		IdleConnTimeout:       time.Duration(cfg.IdleConnTimeout),
		ResponseHeaderTimeout: time.Duration(cfg.ResponseHeaderTimeout),
		TLSHandshakeTimeout:   time.Duration(cfg.TLSHandshakeTimeout),
		InsecureSkipVerify:    cfg.InsecureSkipVerify,
		MaxIdleConnsPerHost:   cfg.MaxIdleConnsPerHost,
		MaxConnsPerHost:       cfg.MaxConnsPerHost,
		ForceAttemptHTTP2:     cfg.ForceAttemptHTTP2,
		TLS:                   tls,
	})
	if err != nil {
		return nil, err
	}
	return storehttp.NewPool(transport), nil
}
