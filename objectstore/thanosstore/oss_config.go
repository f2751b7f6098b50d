package thanosstore

import (
	"errors"
	"net"
	"net/url"
	"regexp"
	"strings"

	"github.com/thanos-io/objstore/exthttp"
	"github.com/thanos-io/objstore/providers/oss"

	"github.com/weirmq/weir/objectstore/storefile"
)

// ossConfig extends Thanos' settings, which have only an endpoint, a bucket and a permanent key.
type ossConfig struct {
	oss.Config       `yaml:",inline"`
	Region           string             `yaml:"region"`    // for signature version 4
	UseCNAME         bool               `yaml:"use_cname"` // the endpoint is the bucket's custom domain
	SecurityToken    string             `yaml:"security_token"`
	RAMRole          string             `yaml:"ram_role"`
	MetadataEndpoint string             `yaml:"metadata_endpoint"` // issues the credentials of RAMRole
	HTTPConfig       exthttp.HTTPConfig `yaml:"http_config"`
}

// readOSSConfig decodes and checks the settings, and gives the endpoint a scheme.
func readOSSConfig(file *storefile.File) (ossConfig, error) {
	var cfg ossConfig
	if err := storefile.Decode(file, &cfg); err != nil {
		return cfg, err
	}
	if err := cfg.checkCredentials(file); err != nil {
		return cfg, err
	}
	if !strings.Contains(cfg.Endpoint, "://") { // the SDK would default to plain HTTP
		cfg.Endpoint = "https://" + cfg.Endpoint
	}
	return cfg, cfg.checkCustomDomain()
}

func (c *ossConfig) checkCredentials(file *storefile.File) error {
	switch {
	case strings.ContainsAny(c.SecurityToken, " \t\r\n"):
		return errors.New("security_token has a space or a line break; write it on one line")
	case c.RAMRole == "" && c.MetadataEndpoint != "":
		return errors.New("metadata_endpoint applies only with ram_role; set both or neither")
	case c.RAMRole == "":
		return required(file, "endpoint, bucket, access_key_id and access_key_secret (or ram_role instead of the key)",
			c.Endpoint, c.Bucket, c.AccessKeyID, c.AccessKeySecret)
	case c.AccessKeyID+c.AccessKeySecret+c.SecurityToken != "":
		return errors.New("ram_role replaces access_key_id, access_key_secret and security_token; remove it or them")
	case strings.ContainsAny(c.RAMRole, ":/"):
		return errors.New("ram_role takes the name of the instance's role, not its ARN")
	case !isOrigin(c.MetadataEndpoint):
		return errors.New("ram_role needs metadata_endpoint, a URL without a path; on ECS, http://100.100.100.200")
	}
	return required(file, "endpoint and bucket", c.Endpoint, c.Bucket)
}

// isOrigin reports whether address is an HTTP or HTTPS URL that has only a host and optionally a port.
func isOrigin(address string) bool {
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" {
		return false
	}
	address = strings.TrimSuffix(address, "/")
	return address == "http://"+u.Host || address == "https://"+u.Host
}

func (c *ossConfig) checkCustomDomain() error {
	if !c.UseCNAME {
		return nil
	}
	u, err := url.Parse(c.Endpoint)
	// With an IP address, the SDK would ignore the setting.
	if err != nil || net.ParseIP(u.Hostname()) != nil || regionalEndpoint.MatchString(strings.ToLower(c.Endpoint)) {
		return errors.New("with use_cname, endpoint must be a domain that is bound to the bucket")
	}
	if c.Region == "" {
		return errors.New("use_cname needs the bucket's region, such as region: cn-hangzhou")
	}
	return nil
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
