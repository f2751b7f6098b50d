package server

import (
	"io"
	"path"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/weirmq/weir/cmd/weir/internal/cli"
)

// serverFlagGroups are the sections of weir server --help-all; --help shows only the first. A flag is listed at the
// first pattern that matches it.
var serverFlagGroups = []struct{ title, patterns string }{
	{"Common", "config data listen advertise http allow-anonymous objstore-config wal memory retention " +
		"retention-bytes help help-all"},
	{"Cluster", "cluster-listen cluster-advertise join form form-node node-id roles rack lease drain drain-delay " +
		"gossip-listen gossip-advertise max-feature-level bootstrap-brokers"},
	{"Zones and prices", "zone-* kubernetes-node prices machine"},
	{"Listeners and other protocols", "listener listener-name *-listen amqp-* mqtt-*"},
	{"Client security", "tls-* sasl-* access-key-file encrypted-at-rest acls acl-*"},
	{"Cluster and HTTP security", "cluster-tls-* gossip-key* http-*"},
	{"WAL and storage", "wal-* previous-wal-objstore-config zonal-stores diskless metadata-size upload-* bandwidth " +
		"scrub-*"},
	{"WAL volumes", "volumes* ebs-*"},
	{"Topic defaults", "auto-create-topics delete-topics deleted-* default-* min-insync-replicas message-* " +
		"max-decompressed-message-bytes cleanup-policy compaction-*"},
	{"Groups and transactions", "group-* offset-* transaction* producer-id-expiration"},
	{"Connection and request limits", "max-connections* connections-* socket-* fetch-* max-fetch-sessions " +
		"max-partitions-per-page"},
	{"Balancing and autoscaling", "balance* gather-* capacity load-interval scale* fleet* instance-id spot notice-* " +
		"aws-* kubernetes-*"},
	{"Schemas in the console", "schema-registry*"},
	{"Tracing", "trace-*"},
	{"Recovery", "adopt-* abandon-wal-store ignore-cluster"},
	{"Testing", "fault-plan allow-faults"},
}

const ungroupedFlags = "Other"

const (
	serverExamples = `  # Kafka on 127.0.0.1:9092, and the other protocols beside it
  weir server --mqtt-listen 127.0.0.1:1883 --amqp-listen 127.0.0.1:5672 \
    --sqs-listen 127.0.0.1:9324 --rocketmq-listen 127.0.0.1:8081

  # Records in a bucket, with AWS_ACCESS_KEY_ID, AWS_REGION and so on from the environment
  weir server --objstore-config s3://my-bucket/weir`

	moreFlagsNote = `
weir server --help-all also lists the flags for clusters, zones, listeners, security, the WAL, topic
defaults, limits, autoscaling, tracing and recovery.
`
	faultPlanNote = `
For testing, --fault-plan FILE injects disk, clock, network and object store faults on the schedule in
FILE (see docs/reference/fault-plan.md). It requires --allow-faults.
`
)

func wantsAllFlags(cmd *cobra.Command) bool {
	all, _ := cmd.Flags().GetBool(cli.HelpAllFlag) // serverCommand defines it
	return all
}

// serverUsage is the usage function of weir server.
func serverUsage(cmd *cobra.Command) error {
	text := "Usage:\n  " + cmd.UseLine() + "\n\nExamples:\n" + cmd.Example + "\n"
	var listed []*pflag.Flag
	section := func(title, patterns string) {
		set := pflag.NewFlagSet(title, pflag.ContinueOnError)
		set.SortFlags = false
		for pattern := range strings.FieldsSeq(patterns) {
			cmd.Flags().VisitAll(func(f *pflag.Flag) {
				if matched, _ := path.Match(pattern, f.Name); matched && !slices.Contains(listed, f) {
					listed = append(listed, f)
					set.AddFlag(f)
				}
			})
		}
		if set.HasAvailableFlags() {
			text += "\n" + title + ":\n" + set.FlagUsagesWrapped(120)
		}
	}
	if wantsAllFlags(cmd) {
		for _, group := range serverFlagGroups {
			section(group.title, group.patterns)
		}
		section(ungroupedFlags, "*")
		text += faultPlanNote
	} else {
		section(serverFlagGroups[0].title, serverFlagGroups[0].patterns)
		text += moreFlagsNote
	}
	_, err := io.WriteString(cmd.OutOrStderr(), text)
	return err
}
