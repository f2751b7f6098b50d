package storefile

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/weirmq/weir/objectstore"
)

// urlForms lists the URLs in errors.
const urlForms = "s3://BUCKET/PREFIX, gs://BUCKET/PREFIX, az://CONTAINER/PREFIX, oss://BUCKET/PREFIX " +
	"or file:///DIRECTORY"

// bucketKind is the kind of store that a scheme other than file selects.
type bucketKind struct {
	storeType  objectstore.Type
	parameters []string // that the URL may have
	// settings completes the URL from the environment.
	settings func(bucketURL) (urlSettings, error)
	// source says which environment variables supply the settings. Errors add it, because the URL does not show them.
	source string
}

var bucketKinds = map[string]bucketKind{
	"s3": {objectstore.TypeS3, []string{"endpoint", "region"}, s3Settings,
		"an s3:// URL uses AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY (or an AWS profile or role), AWS_REGION, " +
			"AWS_ENDPOINT_URL (with http:// for plain HTTP) and AWS_CA_BUNDLE"},
	"gs": {TypeGCS, nil, gcsSettings,
		"a gs:// URL uses GOOGLE_APPLICATION_CREDENTIALS, or Google's other default credentials"},
	"az": {TypeAzure, []string{"account"}, azureSettings,
		"an az:// URL uses AZURE_STORAGE_ACCOUNT, with AZURE_STORAGE_KEY, AZURE_STORAGE_CONNECTION_STRING or " +
			"Azure's default credentials"},
	"oss": {TypeOSS, []string{"endpoint", "region"}, ossSettings,
		"an oss:// URL uses OSS_ACCESS_KEY_ID, OSS_ACCESS_KEY_SECRET, OSS_REGION and OSS_ENDPOINT"},
}

var (
	// ownScheme also matches a URL with too few slashes, so that it is not reported, with its secrets, as a missing file.
	ownScheme  = regexp.MustCompile(`(?i)^\s*(s3|gs|az|oss|file):`)
	bucketName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._-]{1,220}[A-Za-z0-9]$`)
)

// IsURL reports whether the value of a store's flag is meant as a URL. A path that exists is not, however it looks,
// because earlier releases read every value as a path.
func IsURL(value string) bool {
	if !LooksLikeURL(value) {
		return false
	}
	_, err := os.Lstat(value)
	return err != nil
}

// LooksLikeURL is IsURL without regard to the files that exist.
func LooksLikeURL(value string) bool {
	return strings.Contains(value, "://") || ownScheme.MatchString(value)
}

// ParseURL returns the configuration that a URL such as s3://bucket/prefix stands for. getenv is os.Getenv, and
// supplies what the URL leaves out. A URL that holds credentials is refused, so a valid one may be printed. Errors
// repeat neither the URL nor the value of a variable.
func ParseURL(value string, getenv func(string) string) (*File, error) {
	scheme, rest, found := strings.Cut(value, "://")
	scheme = strings.ToLower(scheme)
	kind, isBucket := bucketKinds[scheme]
	switch {
	case scheme == "http" || scheme == "https":
		return nil, errors.New("an HTTP address does not name a store; for an S3 server, write " +
			"s3://BUCKET/PREFIX?endpoint=https://HOST:PORT")
	case !found || !isBucket && scheme != "file":
		return nil, errors.New("the URL does not start with the scheme of a store; write " + urlForms)
	case !isPrintable(rest):
		return nil, errors.New("the URL has a line break or another unprintable character; remove it")
	case variable.MatchString(rest) && !strings.Contains(rest, "@"): // a password with a $ is reported as a password
		return nil, errors.New("the URL has a variable, which weir does not expand; write its value")
	case strings.Contains(rest, "#"):
		return nil, errors.New("the URL has a #; remove it, or write it as %23")
	case !isBucket:
		return parseDirectoryURL(rest)
	}
	u, err := kind.split(rest)
	if err != nil {
		return nil, err
	}
	u.getenv = getenv
	settings, err := kind.settings(u)
	if err != nil {
		return nil, err
	}
	file, err := fileOf(kind.storeType, u.prefix, settings)
	if err != nil {
		return nil, err
	}
	file.source = kind.source
	return file, nil
}

func isPrintable(s string) bool {
	return utf8.ValidString(s) && !strings.ContainsFunc(s, func(r rune) bool { return !unicode.IsPrint(r) })
}

func parseDirectoryURL(rest string) (*File, error) {
	dir, err := url.PathUnescape(rest)
	switch {
	case !strings.HasPrefix(rest, "/"):
		return nil, errors.New("a file URL needs an absolute path, and so three slashes: file:///var/lib/weir-store")
	case strings.Contains(rest, "?"):
		return nil, errors.New("a file URL takes no parameters; remove the ? and what follows, or write it as %3F")
	case err != nil || !isPrintable(dir):
		return nil, errors.New("the directory in the URL has an invalid escape; write % as %25")
	}
	dir = path.Clean(dir)
	if dir == "/" {
		return nil, errors.New("the URL names the root directory; name one below it, as in file:///var/lib/weir-store")
	}
	return fileOf(objectstore.TypeFilesystem, "", urlSettings{Directory: dir})
}

// bucketURL is the part of a URL after its scheme, with the environment that completes it.
type bucketURL struct {
	bucket, prefix string
	parameters     map[string]string
	getenv         func(string) string
}

// split does not use url.Parse, whose errors repeat the URL and which takes a password with a slash for a path.
func (k bucketKind) split(rest string) (u bucketURL, err error) {
	if strings.Contains(rest, "@") {
		return u, fmt.Errorf("the URL has an @, and must not hold credentials; remove them, because %s. "+
			"In a prefix, write @ as %%40", k.source)
	}
	location, query, _ := strings.Cut(rest, "?")
	bucket, prefix, _ := strings.Cut(location, "/")
	switch {
	case bucket == "":
		return u, errors.New("the URL names no bucket; write it right after the two slashes")
	case strings.Contains(bucket, ":") && slices.Contains(k.parameters, "endpoint"):
		return u, errors.New("the URL has a colon in the bucket's name; to name a server, " +
			"write BUCKET/PREFIX?endpoint=https://HOST:PORT after the two slashes")
	case !bucketName.MatchString(bucket):
		return u, errors.New("the bucket's name in the URL is invalid; use 3 or more letters, digits, dots and hyphens")
	}
	u.bucket = bucket
	if u.prefix, err = parsePrefix(prefix); err != nil {
		return u, err
	}
	u.parameters, err = k.parseParameters(query)
	return u, err
}

func parsePrefix(escaped string) (string, error) {
	prefix, err := url.PathUnescape(escaped)
	if err != nil {
		return "", errors.New("the prefix in the URL has an invalid escape; write % as %25")
	}
	prefix = strings.Trim(prefix, "/")
	if prefix != "" && (len(prefix) > objectstore.MaxPrefix || objectstore.CheckKey(prefix) != nil) {
		return "", fmt.Errorf("the prefix in the URL is invalid; use at most %d ASCII characters, without a backslash, "+
			"two slashes in a row or a part that starts with a dot", objectstore.MaxPrefix)
	}
	return prefix, nil
}

func (k bucketKind) parseParameters(query string) (map[string]string, error) {
	parameters := map[string]string{}
	if query == "" {
		return parameters, nil
	}
	for i, pair := range strings.Split(query, "&") {
		name, escaped, _ := strings.Cut(pair, "=")
		value, err := url.PathUnescape(escaped)
		switch {
		case len(k.parameters) == 0:
			return nil, errors.New("this kind of URL takes no parameters; other settings need a configuration file")
		case !slices.Contains(k.parameters, name):
			return nil, fmt.Errorf("parameter %d of the URL is unknown; it takes only %s. Credentials come from the "+
				"environment, and other settings need a configuration file", i+1, strings.Join(k.parameters, " and "))
		case parameters[name] != "":
			return nil, fmt.Errorf("the URL has the parameter %s twice; remove one", name)
		case err != nil || value == "":
			return nil, fmt.Errorf("the parameter %s of the URL is empty or has an invalid escape; write %[1]s=VALUE", name)
		}
		parameters[name] = value
	}
	return parameters, nil
}

// fileOf goes through YAML, so that a URL meets the checks of a file, and the cloud adapters read both alike.
func fileOf(storeType objectstore.Type, prefix string, settings urlSettings) (*File, error) {
	raw, err := yaml.Marshal(document[urlSettings]{Type: string(storeType), Prefix: prefix, Config: settings})
	if err != nil {
		return nil, fmt.Errorf("convert the URL to a configuration: %w", err)
	}
	return Parse(raw)
}

// YAML returns the text of the file. For a URL that text is generated, and includes any Azure or OSS key from the
// environment.
func (f *File) YAML() []byte { return slices.Clone(f.raw) }

// FromBucketURL reports whether the configuration stands for the URL of a bucket, and not for a file.
func (f *File) FromBucketURL() bool { return f.source != "" }

// WithSource adds to a store's error where the settings of its URL come from. If the store was configured by a file,
// the error stays as it is.
func (f *File) WithSource(err error) error {
	if err == nil || f.source == "" {
		return err
	}
	return fmt.Errorf("%w; %s", err, f.source)
}
