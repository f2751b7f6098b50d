package awsfleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/feature/ec2/imds"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/weirmq/weir/internal/observe/failing"
)

const (
	noticePoll      = 2 * time.Second
	metadataTimeout = 5 * time.Second
	metadataMax     = 1 << 10 // bytes of one value
)

// Metadata is this instance as the instance metadata service (IMDSv2) describes it.
type Metadata struct {
	Instance, Zone, Region string
	Spot                   bool

	client *imds.Client
	poll   time.Duration
}

// Notice announces the end of this instance.
type Notice struct {
	Reason   string
	Deadline time.Time // zero if unknown
}

func openMetadata(ctx context.Context, cfg aws.Config) (*Metadata, error) {
	m := &Metadata{poll: noticePoll}
	m.client = imds.NewFromConfig(cfg, func(o *imds.Options) { o.EnableFallback = aws.FalseTernary })
	var lifecycle string
	for _, item := range []struct {
		path  string
		value *string
	}{
		{"instance-id", &m.Instance}, {"placement/availability-zone", &m.Zone},
		{"placement/region", &m.Region}, {"instance-life-cycle", &lifecycle},
	} {
		value, err := m.get(ctx, item.path)
		if err != nil {
			return nil, fmt.Errorf("%w; it needs an EC2 instance with IMDSv2, and a hop limit of 2 in a container", err)
		}
		if value == "" || strings.ContainsAny(value, " \r\n") {
			return nil, fmt.Errorf("instance metadata %s: unexpected value %q", item.path, value)
		}
		*item.value = value
	}
	m.Spot = lifecycle == "spot"
	return m, nil
}

// get returns the value at path, or "" if there is none.
func (m *Metadata) get(ctx context.Context, path string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	out, err := m.client.GetMetadata(ctx, &imds.GetMetadataInput{Path: path})
	if response, ok := errors.AsType[*smithyhttp.ResponseError](err); ok &&
		response.HTTPStatusCode() == http.StatusNotFound && response.Response.Request.Method == http.MethodGet {
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("read instance metadata %s: %w", path, err)
	}
	defer func() { _ = out.Content.Close() }()
	value, err := io.ReadAll(io.LimitReader(out.Content, metadataMax))
	if err != nil {
		return "", fmt.Errorf("read instance metadata %s: %w", path, err)
	}
	return strings.TrimSpace(string(value)), nil
}

// Notice returns the pending spot interruption or Auto Scaling termination, or nil.
func (m *Metadata) Notice(ctx context.Context) (*Notice, error) {
	action, errSpot := m.get(ctx, "spot/instance-action")
	if action != "" {
		return spotNotice(action), nil
	}
	state, errState := m.get(ctx, "autoscaling/target-lifecycle-state")
	if state == "Terminated" {
		return &Notice{Reason: "Auto Scaling termination"}, nil
	}
	return nil, errors.Join(errSpot, errState)
}

// spotNotice decodes spot/instance-action. The item exists only during an interruption, so even a malformed one is a
// notice, without a deadline.
func spotNotice(body string) *Notice {
	var action struct{ Time time.Time }
	if json.Unmarshal([]byte(body), &action) != nil {
		action.Time = time.Time{}
	}
	return &Notice{Reason: "spot interruption", Deadline: action.Time}
}

// AwaitNotice polls until there is a notice, or returns nil when ctx ends. It logs when polling fails and recovers.
func (m *Metadata) AwaitNotice(ctx context.Context, log *slog.Logger) *Notice {
	for failed := false; ; {
		notice, err := m.Notice(ctx)
		switch {
		case notice != nil || ctx.Err() != nil:
			return notice
		case err != nil && !failed:
			log.Warn("cannot poll for termination notices; retrying", "error", err)
		case err == nil && failed:
			log.Info("polling for termination notices again")
		}
		failed = err != nil
		failing.Notices.Report(log, err)
		sleep(ctx, m.poll)
	}
}
