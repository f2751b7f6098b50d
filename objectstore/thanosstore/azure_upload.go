package thanosstore

import (
	"context"
	"errors"
	"io"
	"sync/atomic"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/streaming"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blockblob"
	"github.com/thanos-io/objstore"
)

// Upload streams the object in one Put Blob request. Thanos sends no checksum, and a billed request for every 3 MiB.
//
// The first upload creates a missing container. Thanos does that on opening, with no deadline and also for read-only
// callers such as fsck.
func (b *azureBucket) Upload(ctx context.Context, key string, r io.Reader, opts ...objstore.ObjectUploadOption) error {
	if b.create.Load() {
		_, _ = b.container.Create(ctx, nil) // fails if it exists; the upload reports a container that is still missing
	}
	body := r.(uploadBody)
	params := objstore.ApplyObjectUploadOptions(opts...)
	options := blockblob.UploadOptions{
		HTTPHeaders:             &blob.HTTPHeaders{BlobContentType: &params.ContentType},
		TransactionalValidation: blob.TransferValidationTypeMD5(body.checksum),
	}
	if params.IfNotExists {
		options.AccessConditions = &blob.AccessConditions{
			ModifiedAccessConditions: &blob.ModifiedAccessConditions{IfNoneMatch: new(azcore.ETagAny)},
		}
	}
	_, err := b.container.NewBlockBlobClient(key).Upload(ctx, streaming.NopCloser(&sizeSeeker{body: body}), &options)
	if err == nil {
		b.create.Store(false)
	}
	return err
}

// sizeSeeker allows the seeks by which the Azure SDK measures a body before it sends it. It cannot rewind.
type sizeSeeker struct {
	body    uploadBody
	started atomic.Bool
}

func (s *sizeSeeker) Read(p []byte) (int, error) {
	s.started.Store(true)
	return s.body.Read(p)
}

func (s *sizeSeeker) Seek(offset int64, whence int) (int64, error) {
	switch {
	case offset != 0 || s.started.Load():
		return 0, errors.New("the upload was interrupted, and cannot be rewound")
	case whence == io.SeekEnd:
		return s.body.ObjectSize()
	}
	return 0, nil
}
