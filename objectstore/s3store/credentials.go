package s3store

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"

	awsconfig "github.com/aws/aws-sdk-go-v2/config"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/weirmq/weir/objectstore"
	"github.com/weirmq/weir/objectstore/storehttp"
)

// credentialSource fetches the current credentials.
type credentialSource func(context.Context) (credentials.Value, error)

// newCredentials returns a cache over the configured keys, the AWS SDK's chain or the default chain.
func newCredentials(cfg objectstore.S3Config) *credentialCache {
	cache := &credentialCache{signer: credentials.SignatureV4}
	if cfg.SignatureV2 {
		cache.signer = credentials.SignatureV2
	}
	switch {
	case cfg.AccessKey != "":
		cache.current = credentials.Value{
			AccessKeyID: cfg.AccessKey, SecretAccessKey: cfg.SecretKey, SessionToken: cfg.SessionToken,
			SignerType: cache.signer,
		}
	case cfg.SDKAuth:
		cache.source = sdkChain(cfg.Region)
	default:
		cache.source = defaultChain(cfg.STSEndpoint)
	}
	return cache
}

// sdkChain uses the AWS SDK, which adds SSO and assumed-role profiles.
func sdkChain(region string) credentialSource {
	return func(ctx context.Context) (credentials.Value, error) {
		cfg, err := awsconfig.LoadDefaultConfig(ctx, awsconfig.WithRegion(region))
		if err != nil {
			return credentials.Value{}, fmt.Errorf("AWS SDK: %w", err)
		}
		keys, err := cfg.Credentials.Retrieve(ctx)
		if err != nil {
			return credentials.Value{}, fmt.Errorf("AWS SDK: %w", err)
		}
		v := credentials.Value{
			AccessKeyID: keys.AccessKeyID, SecretAccessKey: keys.SecretAccessKey, SessionToken: keys.SessionToken,
		}
		if keys.CanExpire {
			v.Expiration = keys.Expires
		}
		return v, nil
	}
}

// defaultChain tries each provider in turn; its error says why each one failed. It has its own HTTP client, so that
// the bucket's TLS settings do not apply to STS.
func defaultChain(stsEndpoint string) credentialSource {
	client := &http.Client{Transport: &http.Transport{
		Proxy: http.ProxyFromEnvironment, DialContext: storehttp.Dial,
		DisableKeepAlives: true,
	}}
	return func(ctx context.Context) (credentials.Value, error) {
		var failures []string
		for _, p := range []struct {
			name string
			credentials.Provider
		}{
			{"environment", &credentials.EnvAWS{}},
			{"shared credentials file", &credentials.FileAWSCredentials{}},
			{"IAM role", &credentials.IAM{Endpoint: stsEndpoint}},
		} {
			v, err := p.RetrieveWithCredContext(&credentials.CredContext{Client: client, Context: ctx})
			if err == nil && v.AccessKeyID != "" && v.SecretAccessKey != "" {
				return v, nil
			}
			if err == nil {
				err = errors.New("no key pair")
			}
			failures = append(failures, fmt.Sprintf("%s: %v", p.name, err))
		}
		return credentials.Value{}, errors.New(strings.Join(failures, "; "))
	}
}
