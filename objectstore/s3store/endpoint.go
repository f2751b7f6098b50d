package s3store

import (
	"cmp"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/weirmq/weir/objectstore"
)

// keepEndpoint makes requests go to the configured AWS endpoint. minio-go would take one from its own table: the
// dual-stack name, which a VPC's interface endpoint does not cover, or us-east-1 for a region that it does not know.
func keepEndpoint(core *minio.Core, cfg objectstore.S3Config) {
	dualStack := strings.Contains(cfg.Endpoint, ".dualstack.")
	core.SetS3EnableDualstack(dualStack && !cfg.DisableDualstack)
	region := s3utils.GetRegionFromURL(*core.EndpointURL())
	regional := region != "" && region == cmp.Or(cfg.Region, region) // otherwise the table knows better
	// This setting only replaces the table's host, but minio-go refuses it for a bucket whose name has a period.
	if regional && !strings.Contains(cfg.Bucket, ".") && (!dualStack || !cfg.DisableDualstack) {
		core.SetS3TransferAccelerate(cfg.Endpoint)
	}
}
