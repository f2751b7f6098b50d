package awsfleet

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	"github.com/aws/smithy-go/logging"
)

const (
	requestTimeout = 10 * time.Second // of one HTTP request, so that a dead connection leaves time for a retry
	callTimeout    = 30 * time.Second // of Open and of each call of Groups
)

// Session is the SDK configuration that the adapters share.
type Session struct {
	cfg aws.Config
	// Metadata is nil unless Open was told to use the instance metadata service.
	Metadata *Metadata
}

// Open loads the SDK configuration. With useMetadata it also identifies this instance, whose region and role then
// serve as defaults. It calls no other AWS service.
func Open(ctx context.Context, useMetadata bool) (*Session, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	options := []func(*config.LoadOptions) error{
		config.WithHTTPClient(awshttp.NewBuildableClient().WithTimeout(requestTimeout)),
		config.WithLogger(logging.Nop{}),
		config.WithDefaultsMode(aws.DefaultsModeLegacy), // "auto" would query the metadata service
	}
	if !useMetadata {
		options = append(options, config.WithEC2IMDSClientEnableState(imds.ClientDisabled))
	}
	cfg, err := config.LoadDefaultConfig(ctx, options...)
	if err != nil {
		return nil, fmt.Errorf("load the AWS configuration: %w", err)
	}
	s := &Session{cfg: cfg}
	if useMetadata {
		if s.Metadata, err = openMetadata(ctx, cfg); err != nil {
			return nil, err
		}
		if s.cfg.Region == "" {
			s.cfg.Region = s.Metadata.Region
		}
	}
	if s.cfg.Region == "" {
		return nil, errors.New("no AWS region is configured; set AWS_REGION, or --aws-metadata on EC2")
	}
	return s, nil
}

// operation is a method of an SDK client whose options are Opts.
type operation[In, Out, Opts any] func(context.Context, *In, ...func(*Opts)) (*Out, error)
