package storefile

import (
	"net"
	"path/filepath"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirmq/weir/objectstore"
)

var (
	// zoneInName finds the zone id in the name of a directory bucket, or of an access point to one.
	zoneInName = regexp.MustCompile(`--([a-z0-9]+(?:-[a-z0-9]+)+)--xa?-s3$`)
	// zoneInEndpoint finds it in a zonal endpoint of S3 Express.
	zoneInEndpoint = regexp.MustCompile(`(?:^|\.)s3express-([a-z0-9-]+-az[0-9]+)\.`)

	// These match the clouds' own object stores. Their domains also have the customers' machines and load balancers.
	awsS3Endpoint = regexp.MustCompile(
		`(?:^|\.)s3(?:-[a-z0-9-]+)?(?:\.dualstack)?(?:\.[a-z-]+-[0-9]+)?(?:\.vpce)?\.amazonaws\.com(?:\.cn)?$`)
	ossEndpoint = regexp.MustCompile(`(?:^|\.)oss(?:-[a-z0-9-]+)?\.aliyuncs\.com$`)
)

// The kinds of bucket whose names are unique in their cloud, whichever endpoint or API reaches them.
const (
	awsBucket = "the S3 bucket "
	gcsBucket = "the GCS bucket "
	ossBucket = "the OSS bucket "
)

// Site names the largest thing that the settings show to fail as a whole with the store: its zone, or else its bucket,
// account or directory. The result is a phrase for messages, without secrets, or "" if the settings do not tell.
//
// Two stores with one site are no safer than one. Different sites prove nothing: two servers may stand in one zone.
func (f *File) Site() string {
	switch f.Type {
	case objectstore.TypeS3:
		return s3Site(&f.S3)
	case objectstore.TypeFilesystem:
		return "the directory " + filepath.Clean(f.Filesystem.Directory)
	default:
		return f.cloudSite()
	}
}

func s3Site(c *objectstore.S3Config) string {
	server, port := splitEndpoint(c.Endpoint)
	zone := zoneInName.FindStringSubmatch(c.Bucket)
	if zone == nil {
		zone = zoneInEndpoint.FindStringSubmatch(server)
	}
	switch {
	case zone != nil:
		return "the zone " + zone[1]
	case awsS3Endpoint.MatchString(server):
		return awsBucket + c.Bucket
	case strings.HasSuffix(server, ".googleapis.com"):
		return gcsBucket + c.Bucket
	case ossEndpoint.MatchString(server):
		return ossBucket + c.Bucket
	case port != "":
		server = net.JoinHostPort(server, port)
	}
	// The server alone would say too much, because one gateway can keep each of its buckets in another zone.
	return "the bucket " + c.Bucket + " at " + server
}

// splitEndpoint returns a host in one spelling, and its port unless that is the default of HTTP or HTTPS.
func splitEndpoint(endpoint string) (server, port string) {
	server, port, err := net.SplitHostPort(endpoint)
	if err != nil { // it has no port
		server = strings.Trim(endpoint, "[]")
	}
	if port == "80" || port == "443" {
		port = ""
	}
	return strings.TrimSuffix(strings.ToLower(server), "."), port
}

// cloudSite is Site for the types whose settings Parse leaves to their adapters.
func (f *File) cloudSite() string {
	var doc document[urlSettings]
	if yaml.Unmarshal(f.raw, &doc) != nil {
		return "" // opening the store reports what is wrong
	}
	settings := doc.Config
	if named := accountName.FindStringSubmatch(settings.ConnectionString); named != nil {
		settings.Account = named[1]
	}
	switch {
	case f.Type == TypeAzure && settings.Account != "": // Azure places an account, and not each of its containers
		return "the storage account " + strings.ToLower(settings.Account)
	case f.Type == TypeGCS && settings.Bucket != "":
		return gcsBucket + settings.Bucket
	case f.Type == TypeOSS && settings.Bucket != "":
		return ossBucket + settings.Bucket
	}
	return ""
}
