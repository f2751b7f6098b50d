package thanosstore

import (
	"context"
	"crypto/md5"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/azidentity"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/bloberror"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/service"
	"github.com/go-kit/log"
	"github.com/thanos-io/objstore"
	"github.com/thanos-io/objstore/providers/azure"

	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storefile"
)

type azureBucket struct {
	*azure.Bucket
	account   *service.Client
	container *container.Client
	create    atomic.Bool // the next upload creates a missing container
}

func withoutAzureRetries(ctx context.Context) context.Context {
	return policy.WithRetryOptions(ctx, policy.RetryOptions{MaxRetries: -1})
}

func openAzure(file *storefile.File) (*Store, error) {
	cfg := azure.Config{StorageCreateContainer: azure.DefaultConfig.StorageCreateContainer}
	if err := storefile.Decode(file, &cfg); err != nil {
		return nil, err
	}
	if cfg.Endpoint == "" {
		cfg.Endpoint = azure.DefaultConfig.Endpoint
	}
	transport, err := newTransport(cfg.HTTPConfig)
	if err != nil {
		return nil, err
	}
	b := &azureBucket{}
	b.create.Store(cfg.StorageCreateContainer)
	cfg.HTTPConfig.Transport, cfg.StorageCreateContainer = transport, false
	if b.Bucket, err = azure.NewBucketWithConfig(log.NewNopLogger(), cfg, component, nil); err != nil {
		return nil, err
	}
	if b.account, err = newAccountClient(cfg); err != nil {
		return nil, err
	}
	b.container = b.account.NewContainerClient(cfg.ContainerName)
	name := fmt.Sprintf("azure container %s in account %s", cfg.ContainerName, cfg.StorageAccountName)
	return &Store{bucket: b, name: name, transport: transport, newChecksum: md5.New}, nil
}

// newAccountClient selects credentials in the same order as Thanos, which does not expose its client.
func newAccountClient(cfg azure.Config) (*service.Client, error) {
	var opts service.ClientOptions
	opts.Transport = &http.Client{Transport: cfg.HTTPConfig.Transport}
	address := fmt.Sprintf("https://%s.%s/", cfg.StorageAccountName, cfg.Endpoint)
	var token azcore.TokenCredential
	var err error
	switch {
	case cfg.StorageConnectionString != "":
		return service.NewClientFromConnectionString(cfg.StorageConnectionString, &opts)
	case cfg.StorageAccountKey != "":
		key, err := service.NewSharedKeyCredential(cfg.StorageAccountName, cfg.StorageAccountKey)
		if err != nil {
			return nil, err
		}
		return service.NewClientWithSharedKeyCredential(address, key, &opts)
	case cfg.ClientSecret != "":
		token, err = azidentity.NewClientSecretCredential(cfg.AzTenantID, cfg.ClientID, cfg.ClientSecret, nil)
	case cfg.UserAssignedID != "":
		token, err = azidentity.NewManagedIdentityCredential(
			&azidentity.ManagedIdentityCredentialOptions{ID: azidentity.ClientID(cfg.UserAssignedID)})
	default:
		token, err = azidentity.NewDefaultAzureCredential(nil)
	}
	if err != nil {
		return nil, err
	}
	return service.NewClient(address, token, &opts)
}

// IsObjNotFoundErr excludes InvalidUri, which Thanos counts as a missing blob.
func (*azureBucket) IsObjNotFoundErr(err error) bool {
	return bloberror.HasCode(err, bloberror.BlobNotFound)
}

func (b *azureBucket) list(ctx context.Context, q objectstore.Query) (page objectstore.Page, _ error) {
	opts := container.ListBlobsFlatOptions{Prefix: &q.Prefix, MaxResults: new(int32(q.Limit))}
	if q.After != "" { // without it, a listing would page through every soft-deleted blob before After
		opts.StartFrom = &q.After
		opts.MaxResults = new(int32(q.Limit + 1)) // StartFrom is inclusive
	}
	if q.Token != "" {
		opts.Marker = &q.Token
		opts.MaxResults = new(int32(pageSize)) // a server may ignore StartFrom, so that many keys must be skipped
	}
	result, err := b.container.NewListBlobsFlatPager(&opts).NextPage(ctx)
	if err != nil {
		return page, err
	}
	if result.Segment == nil {
		return page, errors.New("the list response has no Blobs element")
	}
	for _, blob := range result.Segment.BlobItems {
		if blob == nil || blob.Name == nil || blob.Properties == nil || blob.Properties.ContentLength == nil {
			return page, errors.New("the list response has a blob without a name or size")
		}
		page.Objects = append(page.Objects, objectstore.Info{Key: *blob.Name, Size: *blob.Properties.ContentLength})
	}
	if result.NextMarker != nil {
		page.Next = *result.NextMarker
	}
	return page, nil
}

func (b *azureBucket) warning(ctx context.Context) string {
	properties, err := b.account.GetProperties(ctx, nil)
	if err != nil {
		return ""
	}
	retention := properties.DeleteRetentionPolicy
	if retention == nil || retention.Enabled == nil || !*retention.Enabled || retention.Days == nil {
		return ""
	}
	// The policy covers the account's other containers too.
	return fmt.Sprintf(softDeleteWarning, *retention.Days, "az storage account blob-service-properties update "+
		"--enable-delete-retention false --account-name ACCOUNT (if the account holds only weir's data)")
}

func (*azureBucket) response(err error) response {
	e, ok := errors.AsType[*azcore.ResponseError](err)
	if !ok {
		return response{}
	}
	resp := response{
		status: e.StatusCode, detail: e.ErrorCode, noBucket: bloberror.HasCode(err, bloberror.ContainerNotFound),
	}
	if bloberror.HasCode(err, bloberror.InvalidResourceName) {
		resp.correction = "name a container of lowercase letters, digits and hyphens"
	}
	return resp
}

// Attributes needs only the size. Thanos also requires the time of the last change.
func (b *azureBucket) Attributes(ctx context.Context, key string) (objstore.ObjectAttributes, error) {
	properties, err := b.container.NewBlobClient(key).GetProperties(ctx, nil)
	if err != nil {
		return objstore.ObjectAttributes{}, err
	}
	if properties.ContentLength == nil {
		return objstore.ObjectAttributes{}, errors.New("the response does not give the blob's size")
	}
	return objstore.ObjectAttributes{Size: *properties.ContentLength}, nil
}
