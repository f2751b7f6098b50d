package thanosstore

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash"
	"hash/crc32"
	"io"
	"net/http"
	"slices"
	"strings"

	"cloud.google.com/go/storage"
	"github.com/go-kit/log"
	"github.com/thanos-io/objstore"
	"github.com/thanos-io/objstore/exthttp"
	"github.com/thanos-io/objstore/providers/gcs"
	"golang.org/x/oauth2"
	"google.golang.org/api/googleapi"
	"google.golang.org/api/iterator"

	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
	"github.com/weirmq/weir/objectstore/storehttp"
)

type gcsBucket struct{ *gcs.Bucket }

func openGCS(file *storefile.File) (*Store, error) {
	var cfg gcs.Config
	if err := storefile.Decode(file, &cfg); err != nil {
		return nil, err
	}
	transport, err := newTransport(cfg.HTTPConfig)
	if err != nil {
		return nil, err
	}
	// Replaced whole: Thanos would use idle_conn_timeout as the time limit of every request.
	cfg.HTTPConfig = exthttp.HTTPConfig{Transport: transport}
	cfg.UseGRPC, cfg.MaxRetries = false, 1
	// Token requests use this context, not the calling request's, so they need a timeout of their own.
	tokens := &http.Transport{Proxy: http.ProxyFromEnvironment, DialContext: storehttp.Dial, DisableKeepAlives: true}
	ctx := context.WithValue(context.Background(), oauth2.HTTPClient,
		&http.Client{Transport: tokens, Timeout: storehttp.ResponseTimeout})
	bucket, err := gcs.NewBucketWithConfig(ctx, log.NewNopLogger(), cfg, component, nil)
	if err != nil {
		return nil, err
	}
	name := "gcs bucket " + cfg.Bucket
	return &Store{bucket: gcsBucket{bucket}, name: name, transport: transport, newChecksum: newCRC32C}, nil
}

func newCRC32C() hash.Hash { return crc32.New(crc32.MakeTable(crc32.Castagnoli)) }

// Upload streams the object in one request. Thanos' Upload allocates a 16 MiB buffer even for a small WAL object.
func (b gcsBucket) Upload(ctx context.Context, key string, r io.Reader, opts ...objstore.ObjectUploadOption) error {
	params := objstore.ApplyObjectUploadOptions(opts...)
	object := b.Handle().Object(key).Retryer(storage.WithPolicy(storage.RetryNever))
	if params.IfNotExists {
		object = object.If(storage.Conditions{DoesNotExist: true})
	}
	ctx, abort := context.WithCancel(ctx)
	defer abort()
	w := object.NewWriter(ctx)
	w.ChunkSize, w.ContentType = 0, params.ContentType
	// The SDK writes the closing multipart boundary even after a failed read; the checksum makes GCS reject that body.
	w.CRC32C, w.SendCRC32C = binary.BigEndian.Uint32(r.(uploadBody).checksum), true
	if _, err := io.Copy(w, r); err != nil {
		return err // Close would commit the partial object
	}
	return w.Close()
}

func (b gcsBucket) list(ctx context.Context, q objectstore.Query) (page objectstore.Page, _ error) {
	query := &storage.Query{Prefix: q.Prefix, StartOffset: q.After}
	if err := query.SetAttrSelection([]string{"Name", "Size"}); err != nil {
		return page, err
	}
	objects := b.Handle().Objects(ctx, query)
	objects.PageInfo().MaxSize = q.Limit + 1 // StartOffset is inclusive
	objects.PageInfo().Token = q.Token
	for {
		attrs, err := objects.Next()
		if errors.Is(err, iterator.Done) {
			return page, nil
		}
		if token := objects.PageInfo().Token; err != nil && token != q.Token {
			return objectstore.Page{Next: token}, nil // the iterator has passed empty pages, which a retry need not repeat
		}
		if err != nil {
			return page, err
		}
		page.Objects = append(page.Objects, objectstore.Info{Key: attrs.Name, Size: attrs.Size})
		if objects.PageInfo().Remaining() == 0 { // the next call would send another request
			page.Next = objects.PageInfo().Token
			return page, nil
		}
	}
}

func (b gcsBucket) warning(ctx context.Context) string {
	attrs, err := b.Handle().Retryer(storage.WithPolicy(storage.RetryNever)).Attrs(ctx)
	if err != nil || attrs.SoftDeletePolicy == nil || attrs.SoftDeletePolicy.RetentionDuration == 0 {
		return ""
	}
	return fmt.Sprintf(softDeleteWarning, int(attrs.SoftDeletePolicy.RetentionDuration.Hours()/24),
		"gcloud storage buckets update --clear-soft-delete gs://"+b.Name())
}

// redundancy returns the type of the bucket's location. All but a zone have copies in several zones.
func (b gcsBucket) redundancy(ctx context.Context) (string, bool, error) {
	attrs, err := b.Handle().Retryer(storage.WithPolicy(storage.RetryNever)).Attrs(ctx)
	if err != nil {
		return "", false, err
	}
	if attrs.LocationType == "" {
		return "", false, errNoRedundancy
	}
	return attrs.LocationType, strings.HasSuffix(attrs.LocationType, "region"), nil
}

func (b gcsBucket) response(err error) response {
	noBucket := errors.Is(err, storage.ErrBucketNotExist)
	if e, ok := errors.AsType[*googleapi.Error](err); ok {
		return response{
			status: e.Code, detail: cmp.Or(e.Message, e.Body), policy: isPolicyRefusal(e),
			noBucket: noBucket || e.Code == http.StatusNotFound && e.Message != "" && !b.IsObjNotFoundErr(err),
		}
	}
	return response{noBucket: noBucket}
}

// isPolicyRefusal reports whether status 412 comes from an organization policy, and not from the request's condition.
// Some of those refusals have the condition's reason too, but all name their constraint.
func isPolicyRefusal(e *googleapi.Error) bool {
	isPolicy := func(item googleapi.ErrorItem) bool { return item.Reason == "orgPolicyConstraintFailed" }
	return e.Code == http.StatusPreconditionFailed &&
		(slices.ContainsFunc(e.Errors, isPolicy) || strings.Contains(e.Message, "constraints/"))
}
