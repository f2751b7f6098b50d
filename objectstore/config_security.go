package objectstore

import (
	"errors"
	"fmt"
)

// TLSConfig is `http_config.tls_config`. The files are in PEM format.
type TLSConfig struct {
	CAFile             string `yaml:"ca_file"`
	CertFile           string `yaml:"cert_file"`
	KeyFile            string `yaml:"key_file"`
	ServerName         string `yaml:"server_name"`
	InsecureSkipVerify bool   `yaml:"insecure_skip_verify"`
}

// SSEConfig is `sse_config`, S3 server-side encryption.
type SSEConfig struct {
	Type       string            `yaml:"type"` // "", "SSE-S3", "SSE-KMS" or "SSE-C"
	KMSKeyID   string            `yaml:"kms_key_id"`
	KMSContext map[string]string `yaml:"kms_encryption_context"`
	KeyFile    string            `yaml:"encryption_key"` // holds the 32-byte SSE-C key
}

func (c *SSEConfig) validate() error {
	kms, customer := c.Type == "SSE-KMS", c.Type == "SSE-C"
	switch {
	case !kms && !customer && c.Type != "" && c.Type != "SSE-S3":
		return fmt.Errorf("sse_config.type %q is unknown, must be SSE-S3, SSE-KMS or SSE-C", c.Type)
	case kms && c.KMSKeyID == "":
		return errors.New("sse_config.kms_key_id is required for SSE-KMS")
	case customer && c.KeyFile == "":
		return errors.New("sse_config.encryption_key is required for SSE-C")
	case !kms && (c.KMSKeyID != "" || len(c.KMSContext) > 0):
		return errors.New("sse_config.kms_key_id and kms_encryption_context need type SSE-KMS")
	case !customer && c.KeyFile != "":
		return errors.New("sse_config.encryption_key needs type SSE-C")
	}
	return nil
}
