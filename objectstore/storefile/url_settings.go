package storefile

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"github.com/weirmq/weir/objectstore"
)

// urlSettings is the `config:` section that a URL stands for. Each type of store fills its own fields.
type urlSettings struct {
	Directory string `yaml:"directory,omitempty"`

	Bucket   string `yaml:"bucket,omitempty"`
	Endpoint string `yaml:"endpoint,omitempty"`
	Region   string `yaml:"region,omitempty"`

	Insecure bool `yaml:"insecure,omitempty"`
	SDKAuth  bool `yaml:"aws_sdk_auth,omitempty"`
	HTTP     struct {
		TLS struct {
			CAFile string `yaml:"ca_file"`
		} `yaml:"tls_config"`
	} `yaml:"http_config,omitempty"`

	Container        string `yaml:"container,omitempty"`
	Account          string `yaml:"storage_account,omitempty"`
	AccountKey       string `yaml:"storage_account_key,omitempty"`
	ConnectionString string `yaml:"storage_connection_string,omitempty"`

	AccessKeyID     string `yaml:"access_key_id,omitempty"`
	AccessKeySecret string `yaml:"access_key_secret,omitempty"`
	SecurityToken   string `yaml:"security_token,omitempty"`
}

// setting is a value and, for errors, the name of the parameter or variable that it came from.
type setting struct{ value, place string }

// lookup returns a parameter of the URL, or else the first of the variables that is not empty.
func (u bucketURL) lookup(parameter string, variables ...string) setting {
	if value := u.parameters[parameter]; value != "" {
		return setting{value, "the parameter " + parameter + " of the URL"}
	}
	for _, name := range variables {
		if value := u.getenv(name); value != "" {
			return setting{value, name}
		}
	}
	return setting{}
}

var (
	// hostLabel matches a region or an account, which become part of a host name.
	hostLabel = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9_-]{0,62}$`)
	// directoryZone finds the zone in the name of an S3 Express directory bucket.
	directoryZone = regexp.MustCompile(`--([a-z0-9]+(?:-[a-z0-9]+)+)--x-s3$`)
	accountName   = regexp.MustCompile(`(?:^|;)AccountName=([^;]*)`)
)

func (s setting) checkLabel(example string) error {
	if s.value != "" && !hostLabel.MatchString(s.value) {
		return fmt.Errorf("%s is invalid; write only a name, such as %s", s.place, example)
	}
	return nil
}

// origin reads an endpoint. One without a scheme uses HTTPS.
func (s setting) origin() (*url.URL, error) {
	address := strings.TrimSuffix(s.value, "/")
	if !strings.Contains(s.value, "://") {
		address = "https://" + address
	}
	u, err := url.Parse(address)
	if err != nil || u.Hostname() == "" || address != "http://"+u.Host && address != "https://"+u.Host {
		return nil, fmt.Errorf("%s is invalid; write http://HOST:PORT or https://HOST, without credentials, "+
			"the bucket or a path", s.place)
	}
	return u, nil
}

// s3Settings leaves the credentials to the AWS SDK, which finds them where the AWS CLI does and renews them.
func s3Settings(u bucketURL) (urlSettings, error) {
	region := u.lookup("region", "AWS_REGION", "AWS_DEFAULT_REGION")
	s := urlSettings{Bucket: u.bucket, Region: region.value, SDKAuth: true}
	s.HTTP.TLS.CAFile = u.getenv("AWS_CA_BUNDLE")
	if err := region.checkLabel("eu-west-1"); err != nil {
		return s, err
	}
	// The SDK would skip half of a key pair without a word, and go on to other credentials.
	if (u.getenv("AWS_ACCESS_KEY_ID") == "") != (u.getenv("AWS_SECRET_ACCESS_KEY") == "") {
		return s, errors.New("only one of AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY is set; set both or neither")
	}
	if (&objectstore.S3Config{Bucket: u.bucket}).IsDirectoryBucket() && s.Region == "" {
		return s, errors.New("an S3 Express directory bucket needs its region; set AWS_REGION, or add ?region=REGION")
	}
	endpoint := u.lookup("endpoint", "AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL")
	if strings.EqualFold(u.getenv("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"), "true") {
		endpoint = u.lookup("endpoint")
	}
	if endpoint.value == "" {
		s.Endpoint = awsEndpoint(u.bucket, s.Region)
		return s, nil
	}
	origin, err := endpoint.origin()
	if err != nil {
		return s, err
	}
	s.Endpoint = origin.Host
	s.Insecure = origin.Scheme == "http"
	return s, nil
}

// awsEndpoint returns the host of a bucket on AWS. Without a region, the store asks the global endpoint for it.
func awsEndpoint(bucket, region string) string {
	if region == "" {
		return "s3.amazonaws.com"
	}
	domain := region + ".amazonaws.com"
	if strings.HasPrefix(region, "cn-") {
		domain += ".cn"
	}
	if zone := directoryZone.FindStringSubmatch(bucket); zone != nil {
		return "s3express-" + zone[1] + "." + domain
	}
	return "s3." + domain
}

// gcsSettings reads no variable, because Google's SDK does.
func gcsSettings(u bucketURL) (urlSettings, error) { return urlSettings{Bucket: u.bucket}, nil }

func azureSettings(u bucketURL) (urlSettings, error) {
	s := urlSettings{Container: u.bucket, ConnectionString: u.getenv("AZURE_STORAGE_CONNECTION_STRING")}
	account := u.lookup("account", "AZURE_STORAGE_ACCOUNT")
	if s.ConnectionString == "" { // the adapter refuses both, and the Azure CLI too prefers the connection string
		s.AccountKey = u.getenv("AZURE_STORAGE_KEY")
	}
	if named := accountName.FindStringSubmatch(s.ConnectionString); named != nil {
		if account.value != "" && account.value != named[1] {
			return s, fmt.Errorf("%s and AZURE_STORAGE_CONNECTION_STRING name different accounts; remove one", account.place)
		}
		account = setting{named[1], "the AccountName in AZURE_STORAGE_CONNECTION_STRING"}
	}
	if account.value == "" {
		return s, errors.New("an az:// URL needs the storage account; set AZURE_STORAGE_ACCOUNT, or add ?account=NAME")
	}
	s.Account = account.value
	return s, account.checkLabel("mystorageaccount")
}

// ossKeyVariables are those of the OSS SDKs, and then those of Alibaba's other tools. A key comes from one set.
var ossKeyVariables = []struct{ id, secret, token string }{
	{"OSS_ACCESS_KEY_ID", "OSS_ACCESS_KEY_SECRET", "OSS_SESSION_TOKEN"},
	{"ALIBABA_CLOUD_ACCESS_KEY_ID", "ALIBABA_CLOUD_ACCESS_KEY_SECRET", "ALIBABA_CLOUD_SECURITY_TOKEN"},
}

func ossSettings(u bucketURL) (urlSettings, error) {
	region := u.lookup("region", "OSS_REGION")
	s := urlSettings{Bucket: u.bucket, Region: strings.TrimPrefix(region.value, "oss-")}
	if err := region.checkLabel("cn-hangzhou"); err != nil {
		return s, err
	}
	switch endpoint := u.lookup("endpoint", "OSS_ENDPOINT"); {
	case endpoint.value != "":
		origin, err := endpoint.origin()
		if err != nil {
			return s, err
		}
		s.Endpoint = origin.String()
	case s.Region != "":
		s.Endpoint = "https://oss-" + s.Region + ".aliyuncs.com"
	default:
		return s, errors.New("an oss:// URL needs a region or an endpoint; set OSS_REGION or OSS_ENDPOINT, " +
			"or add ?region=REGION")
	}
	for _, names := range ossKeyVariables {
		s.AccessKeyID = u.getenv(names.id)
		s.AccessKeySecret = u.getenv(names.secret)
		s.SecurityToken = u.getenv(names.token)
		switch {
		case (s.AccessKeyID == "") != (s.AccessKeySecret == ""):
			return s, fmt.Errorf("only one of %s and %s is set; set both", names.id, names.secret)
		case s.AccessKeyID != "":
			return s, nil
		}
	}
	return s, errors.New("an oss:// URL needs a key; set OSS_ACCESS_KEY_ID and OSS_ACCESS_KEY_SECRET. " +
		"A RAM role needs a configuration file")
}
