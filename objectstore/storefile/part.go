package storefile

import (
	"fmt"
	"path"
	"path/filepath"
	"regexp"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirmq/weir/objectstore"
)

// Below returns the configuration of a separate store inside that of f: a subdirectory of a directory, or a longer
// prefix in a bucket.
func (f *File) Below(name string) (*File, error) {
	if f.Type == objectstore.TypeFilesystem {
		return fileOf(f.Type, f.Prefix, urlSettings{Directory: filepath.Join(f.Filesystem.Directory, name)})
	}
	var doc document[yaml.Node]
	if err := yaml.Unmarshal(f.raw, &doc); err != nil {
		return nil, Redact(err)
	}
	doc.Prefix = path.Join(strings.Trim(f.Prefix, "/"), name)
	raw, err := yaml.Marshal(&doc)
	if err != nil {
		return nil, Redact(fmt.Errorf("change the prefix: %w", err))
	}
	part, err := Parse(raw)
	if err != nil {
		return nil, err
	}
	part.source = f.source
	return part, nil
}

// Setting returns a single value of the `config:` section, for any type of store, or "" if there is none.
func (f *File) Setting(name string) string { return f.settings()[name] }

var (
	secretSetting = regexp.MustCompile(`(key|key_id|secret|token|connection_string|service_account)$`)
	// connectionSecret matches the secret parts of an Azure connection string.
	connectionSecret = regexp.MustCompile(`(?:AccountKey|SharedAccessSignature)=([^;]+)`)
)

// Secrets returns the credentials in the configuration, so that a caller can keep them out of a report.
func (f *File) Secrets() []string {
	var secrets []string
	for name, value := range f.settings() {
		if !secretSetting.MatchString(name) {
			continue
		}
		secrets = append(secrets, value)
		for _, match := range connectionSecret.FindAllStringSubmatch(value, -1) {
			secrets = append(secrets, match[1])
		}
	}
	return secrets
}

// settings returns the single values of the `config:` section.
func (f *File) settings() map[string]string {
	var doc document[map[string]yaml.Node]
	_ = yaml.Unmarshal(f.raw, &doc) // a section that is no mapping has no settings, and is refused when the store opens
	values := map[string]string{}
	for name, node := range doc.Config {
		var value string
		if node.Decode(&value) == nil && value != "" {
			values[name] = value
		}
	}
	return values
}
