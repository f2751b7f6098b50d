package thanosstore

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"

	alioss "github.com/aliyun/aliyun-oss-go-sdk/oss"
	"github.com/thanos-io/objstore"
	"github.com/thanos-io/objstore/clientutil"

	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
)

// ossBucket sends requests through the OSS SDK. The Thanos provider ignores contexts, takes only a permanent key, has
// no conditional write, and sends a HEAD before every range read.
type ossBucket struct {
	sdk       *alioss.Bucket
	versioned *atomic.Bool // a response to a conditional write has had a version id
}

func openOSS(file *storefile.File) (*Store, error) {
	cfg, err := readOSSConfig(file)
	if err != nil {
		return nil, err
	}
	transport, err := newTransport(cfg.HTTPConfig)
	if err != nil {
		return nil, err
	}
	options := []alioss.ClientOption{
		alioss.HTTPClient(&http.Client{Transport: transport}), alioss.UseCname(cfg.UseCNAME),
		alioss.SecurityToken(cfg.SecurityToken),
	}
	var role *ramRole
	if cfg.RAMRole != "" {
		role = &ramRole{fetch: newMetadataService(cfg.MetadataEndpoint, cfg.RAMRole).credentials}
		options = append(options, alioss.SetCredentialsProvider(role))
	}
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
	bucket := ossBucket{sdk: sdk, versioned: new(atomic.Bool)}
	return &Store{bucket: bucket, name: name, transport: transport, newChecksum: md5.New, role: role}, nil
}

func (ossBucket) Close() error { return nil }

func (b ossBucket) Upload(ctx context.Context, key string, r io.Reader, opts ...objstore.ObjectUploadOption) error {
	size, err := objstore.TryToGetSize(r)
	if err != nil {
		return err
	}
	params := objstore.ApplyObjectUploadOptions(opts...)
	// OSS rejects a damaged body only for its Content-MD5. The SDK compares the CRC-64 after the object is stored.
	checksum := base64.StdEncoding.EncodeToString(r.(uploadBody).checksum)
	var header http.Header
	// The SDK takes Content-Length from a LimitedReader.
	err = b.sdk.PutObject(key, io.LimitReader(r, size), alioss.WithContext(ctx), alioss.ContentMD5(checksum),
		alioss.ContentType(params.ContentType), alioss.ForbidOverWrite(params.IfNotExists), alioss.GetResponseHeader(&header))
	if params.IfNotExists && alioss.GetVersionId(header) != "" {
		b.versioned.Store(true)
	}
	return err
}

// FencingFault says why the store has stopped enforcing conditional writes, or returns "". It sends no request.
func (s *Store) FencingFault() string {
	if b, isOSS := s.bucket.(ossBucket); !isOSS || !b.versioned.Load() {
		return ""
	}
	return s.name + " now has versioning, so OSS ignores conditional writes for good, and a failover can lose " +
		"acknowledged records. Stop each broker gracefully, and restart it with its WAL in another store or on a volume"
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

func (b ossBucket) IsObjNotFoundErr(err error) bool {
	return b.response(err).status == http.StatusNotFound
}

func (b ossBucket) IsConditionNotMetErr(err error) bool {
	e, ok := errors.AsType[alioss.ServiceError](err)
	return ok && e.Code == "FileAlreadyExists"
}

func (b ossBucket) list(ctx context.Context, q objectstore.Query) (page objectstore.Page, _ error) {
	result, err := b.sdk.ListObjects(
		alioss.WithContext(ctx), alioss.Prefix(q.Prefix), alioss.Marker(cmp.Or(q.Token, q.After)), alioss.MaxKeys(q.Limit))
	if err != nil {
		return page, err
	}
	for _, object := range result.Objects {
		page.Objects = append(page.Objects, objectstore.Info{Key: object.Key, Size: object.Size})
	}
	if !result.IsTruncated {
		return page, nil
	}
	if result.NextMarker == "" {
		return page, errors.New("the list response is truncated, but has no marker to continue from")
	}
	page.Next = result.NextMarker
	return page, nil
}

func (b ossBucket) warning(context.Context) string {
	if b.sdk.Client.Config.AuthVersion == alioss.AuthV4 {
		return ""
	}
	return "the OSS endpoint names no region, so requests use signature version 1, which new buckets reject; " +
		"set region in the object store config"
}

func (b ossBucket) response(err error) response {
	e, _ := errors.AsType[alioss.ServiceError](err)
	resp := response{status: e.StatusCode, detail: e.Code + " " + e.Message, noBucket: e.Code == "NoSuchBucket"}
	settings := b.sdk.Client.Config
	switch {
	case e.Code == "PublicEndpointForbidden":
		resp.correction = fmt.Sprintf("inside the bucket's region, set endpoint: oss-%s-internal.aliyuncs.com; elsewhere, "+
			"set endpoint to a custom domain of the bucket, with use_cname: true", cmp.Or(settings.Region, "REGION"))
	case e.Code == "InvalidArgument", e.Code == "InvalidBucketName": // a wrong signing region is an invalid argument
		resp.correction = "check bucket, endpoint and region"
	case e.Code == "SecurityTokenExpired" && settings.SecurityToken != "":
		resp.denial = "weir cannot renew security_token: replace it with its key and restart, or use ram_role"
	case e.Endpoint != "":
		resp.denial = "the bucket is in the region of " + e.Endpoint + "; correct endpoint and region"
	}
	return resp
}
