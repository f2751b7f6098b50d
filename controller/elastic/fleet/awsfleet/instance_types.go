package awsfleet

import (
	"context"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
)

const (
	// bandwidthRetry is the pause between two rounds of the SDK's own attempts, which have backoff and jitter.
	bandwidthRetry  = time.Second
	bytesPerGigabit = 1e9 / 8
)

// Bandwidth returns the bytes per second that this instance can sustain each way: the baseline of its type, without
// bursts. It needs the instance metadata and the right ec2:DescribeInstanceTypes. It retries throttled and lost
// requests for up to 30 s, because a broker asks only once, and many of them start at the same time.
func (s *Session) Bandwidth(ctx context.Context) (bandwidth int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	err = poll(ctx, bandwidthRetry, func() (err error) {
		bandwidth, err = s.describeBandwidth(ctx)
		return err
	})
	return bandwidth, err
}

func (s *Session) describeBandwidth(ctx context.Context) (int64, error) {
	name, err := s.Metadata.get(ctx, "instance-type")
	if err != nil {
		return 0, classify(err)
	}
	if name == "" {
		return 0, fmt.Errorf("instance metadata instance-type: unexpected value %q", name)
	}
	request := &ec2.DescribeInstanceTypesInput{InstanceTypes: []types.InstanceType{types.InstanceType(name)}}
	out, err := ec2.NewFromConfig(s.cfg).DescribeInstanceTypes(ctx, request)
	if err != nil {
		return 0, fmt.Errorf("describe instance type %q: %w", name, classify(err))
	}
	for _, described := range out.InstanceTypes {
		if gigabits := baselineGigabits(described.NetworkInfo); gigabits > 0 {
			return int64(gigabits * bytesPerGigabit), nil
		}
	}
	return 0, fmt.Errorf("EC2 gives no baseline bandwidth for instance type %q", name)
}

// baselineGigabits returns the baseline of the default network card, or 0. Other cards carry nothing unless an
// operator routes traffic to them.
func baselineGigabits(network *types.NetworkInfo) float64 {
	if network == nil {
		return 0
	}
	for _, card := range network.NetworkCards {
		if aws.ToInt32(card.NetworkCardIndex) == aws.ToInt32(network.DefaultNetworkCardIndex) {
			return aws.ToFloat64(card.BaselineBandwidthInGbps)
		}
	}
	return 0
}
