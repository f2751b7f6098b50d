//go:build !nocloud

package main

import (
	"context"
	"log/slog"
	"time"

	"github.com/weirmq/weir/cmd/weir/internal/server"
	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/fleet/awsfleet"
	"github.com/weirmq/weir/controller/elastic/fleet/ebsspec"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/internal/host/oshost"
	"github.com/weirmq/weir/objectstore/storefile"
	"github.com/weirmq/weir/objectstore/thanosstore"
)

// linkedClouds returns the adapters of GCS, Azure, OSS and EC2. No other file of the command imports them.
func linkedClouds() server.Clouds {
	return server.Clouds{OpenStore: openCloudStore, CheckStore: thanosstore.Check, OpenAWS: openAWS}
}

func openCloudStore(file *storefile.File) (server.CloudStore, error) {
	store, err := thanosstore.Open(file)
	if err != nil {
		return nil, err
	}
	return store, nil
}

func openAWS(ctx context.Context, useMetadata bool) (server.AWS, error) {
	session, err := awsfleet.Open(ctx, useMetadata)
	if err != nil {
		return nil, err
	}
	return awsSession{session}, nil
}

// awsSession adapts package awsfleet to the server's AWS interface.
type awsSession struct{ session *awsfleet.Session }

func (a awsSession) Groups(pools []fleet.Named) fleet.Provider {
	return a.session.Groups(pools)
}

func (a awsSession) EBS(
	h *oshost.Host, spec ebsspec.VolumeSpec, dir string, timeout time.Duration,
) (host.Volumes, error) {
	run, err := awsfleet.SystemRunner()
	if err != nil {
		return nil, err
	}
	return a.session.EBS(h, awsfleet.EBSConfig{Spec: spec, Dir: dir, Timeout: timeout, Run: run}), nil
}

func (a awsSession) Instance() (id, zone string, spot bool) {
	m := a.session.Metadata
	return m.Instance, m.Zone, m.Spot
}

func (a awsSession) Bandwidth(ctx context.Context) (int64, error) { return a.session.Bandwidth(ctx) }

func (a awsSession) Notice(ctx context.Context) (*server.TerminationNotice, error) {
	notice, err := a.session.Metadata.Notice(ctx)
	return (*server.TerminationNotice)(notice), err
}

func (a awsSession) AwaitNotice(ctx context.Context, log *slog.Logger) *server.TerminationNotice {
	return (*server.TerminationNotice)(a.session.Metadata.AwaitNotice(ctx, log))
}
