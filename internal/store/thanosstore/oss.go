package thanosstore

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"

	alioss "github.com/aliyun/aliyun-oss-go-sdk/oss"
	"github.com/go-kit/log"
	"github.com/thanos-io/objstore"
	"github.com/thanos-io/objstore/clientutil"
	"github.com/thanos-io/objstore/exthttp"
	"github.com/thanos-io/objstore/providers/oss"

	"github.com/weirmq/weir/internal/store/storefile"
	"github.com/weirmq/weir/objectstore"
)

// ossBucket takes its configuration and validation from Thanos and sends requests through the OSS SDK. The Thanos
// provider ignores contexts, has no conditional write, and sends a HEAD before every range read.
type ossBucket struct {
	*oss.Bucket
	sdk *alioss.Bucket
}

// ossConfig adds the region that signature version 4 needs to Thanos' settings.
type ossConfig struct {
	oss.Config `yaml:",inline"`
	Region     string `yaml:"region"`
}

// regionalEndpoint matches the public, internal and dual-stack endpoints of a region.
var regionalEndpoint = regexp.MustCompile(
	`^https?://(?:oss-)?([a-z]{2}-[a-z]+(?:-\d+)?)(?:-internal)?(?:\.oss)?\.aliyuncs\.com(?::\d+)?/?$`)

// region returns the configured region, or else that of the endpoint; "" if it names none.
func (c *ossConfig) region() string {
	if c.Region != "" {
		return strings.TrimPrefix(c.Region, "oss-") // the console shows both forms
	}
	match := regionalEndpoint.FindStringSubmatch(strings.ToLower(c.Endpoint))
	if match == nil || strings.HasSuffix(match[1], "finance") { // those endpoints abbreviate their region
		return ""
	}
	return match[1]
}

func openOSS(file *storefile.File) (*Store, error) {
	var cfg ossConfig
	if err := storefile.Decode(file, &cfg); err != nil {
		return nil, err
	}
	bucket, err := oss.NewBucketWithConfig(log.NewNopLogger(), cfg.Config, component, nil)
	if err != nil {
		return nil, err
	}
	transport, err := newTransport(exthttp.HTTPConfig{})
	if err != nil {
		return nil, err
	}
	if !strings.Contains(cfg.Endpoint, "://") { // the SDK would default to plain HTTP
		cfg.Endpoint = "https://" + cfg.Endpoint
	}
	options := []alioss.ClientOption{alioss.HTTPClient(&http.Client{Transport: transport})}
	// Without a region only version 1 can sign. Files of earlier releases have none, and their buckets accept it.
	if region := cfg.region(); region != "" {
		options = append(options, alioss.AuthVersion(alioss.AuthV4), alioss.Region(region))
	}
	client, err := alioss.New(cfg.Endpoint, cfg.AccessKeyID, cfg.AccessKeySecret, options...)
	if err != nil {
		return nil, err
	}
	sdk, err := client.Bucket(cfg.Bucket)
	if err != nil {
		return nil, err
	}
	name := fmt.Sprintf("oss bucket %s at %s", cfg.Bucket, cfg.Endpoint)
	return &Store{bucket: ossBucket{bucket, sdk}, name: name, transport: transport}, nil
}

func (b ossBucket) Upload(ctx context.Context, key string, r io.Reader, opts ...objstore.ObjectUploadOption) error {
	size, err := objstore.TryToGetSize(r)
	if err != nil {
		return err
	}
	params := objstore.ApplyObjectUploadOptions(opts...)
	// The SDK takes Content-Length from a LimitedReader.
	return b.sdk.PutObject(key, io.LimitReader(r, size), alioss.WithContext(ctx),
		alioss.ContentType(params.ContentType), alioss.ForbidOverWrite(params.IfNotExists))
}

func (b ossBucket) GetRange(ctx context.Context, key string, off, length int64) (io.ReadCloser, error) {
	// Without the standard behaviour, OSS returns the whole object for a range that passes its end.
	result, err := b.sdk.DoGetObject(&alioss.GetObjectRequest{ObjectKey: key}, []alioss.Option{
		alioss.WithContext(ctx), alioss.Range(off, off+length-1), alioss.RangeBehavior("standard"),
	})
	if err != nil {
		return nil, err
	}
	if off > 0 && result.Response.StatusCode != http.StatusPartialContent {
		return nil, errors.Join(errRangeIgnored, result.Response.Close())
	}
	return result.Response, nil
}

func (b ossBucket) Attributes(ctx context.Context, key string) (attrs objstore.ObjectAttributes, err error) {
	header, err := b.sdk.GetObjectMeta(key, alioss.WithContext(ctx))
	if err == nil {
		attrs.Size, err = clientutil.ParseContentLength(header)
	}
	return attrs, err
}

func (b ossBucket) Delete(ctx context.Context, key string) error {
	return b.sdk.DeleteObject(key, alioss.WithContext(ctx))
}

func (b ossBucket) IsConditionNotMetErr(err error) bool {
	e, ok := errors.AsType[alioss.ServiceError](err)
	return ok && e.Code == "FileAlreadyExists"
}

func (b ossBucket) list(ctx context.Context, prefix, after string, want int, visit func(objectstore.Info) bool) error {
	for {
		page, err := b.sdk.ListObjects(
			alioss.WithContext(ctx), alioss.Prefix(prefix), alioss.Marker(after), alioss.MaxKeys(want))
		if err != nil {
			return err
		}
		for _, object := range page.Objects {
			if !visit(objectstore.Info{Key: object.Key, Size: object.Size}) {
				return nil
			}
		}
		if !page.IsTruncated {
			return nil
		}
		after = page.NextMarker
	}
}

func (b ossBucket) warning(context.Context) string {
	if b.sdk.Client.Config.AuthVersion == alioss.AuthV4 {
		return ""
	}
	return "the OSS endpoint names no region, so requests use signature version 1, which new buckets reject; " +
		"set region in the object store config"
}

func (ossBucket) response(err error) response {
	e, _ := errors.AsType[alioss.ServiceError](err)
	return response{e.StatusCode, e.Code + " " + e.Message, e.Code == "NoSuchBucket"}
}
