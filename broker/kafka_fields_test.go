package broker_test

import (
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"go/types"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/testrig"
	"github.com/weirmq/weir/internal/harness/optiontable"
)

const kmsgPath = "github.com/twmb/franz-go/pkg/kmsg"

// kmsgOnly imports kmsg, and leaves other packages empty. That is enough to tell which fields of requests are read.
type kmsgOnly struct{ kmsg *types.Package }

func (i kmsgOnly) Import(path string) (*types.Package, error) {
	if path == kmsgPath {
		return i.kmsg, nil
	}
	return types.NewPackage(path, filepath.Base(path)), nil
}

func checkTypes(t *testing.T, path string, config types.Config, info *types.Info) *types.Package {
	dir, err := exec.Command("go", "list", "-find", "-f", "{{.Dir}}", path).Output()
	require.NoError(t, err)
	found, err := build.ImportDir(strings.TrimSpace(string(dir)), 0)
	require.NoError(t, err)
	fset := token.NewFileSet()
	var files []*ast.File
	for _, name := range found.GoFiles {
		file, err := parser.ParseFile(fset, filepath.Join(found.Dir, name), nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		files = append(files, file)
	}
	config.Error = func(error) {}
	checked, _ := config.Check(path, fset, files, info) // the empty packages cause errors
	return checked
}

// unusedFields returns the fields of kmsg's request types to which no code of the Kafka front end refers.
func unusedFields(t *testing.T, requests []string) (unused []string) {
	messages := checkTypes(t, kmsgPath, types.Config{Importer: kmsgOnly{}, IgnoreFuncBodies: true}, nil)
	info := &types.Info{Selections: map[*ast.SelectorExpr]*types.Selection{}}
	checkTypes(t, "./internal/kafka", types.Config{Importer: kmsgOnly{messages}}, info)
	used := map[types.Object]bool{}
	for _, selection := range info.Selections {
		used[selection.Obj()] = true
	}
	var walk func(path string, of types.Type)
	walk = func(path string, of types.Type) {
		switch of := of.Underlying().(type) {
		case interface{ Elem() types.Type }:
			walk(path, of.Elem())
		case *types.Struct:
			for field := range of.Fields() {
				switch name := field.Name(); {
				case name == "Version" || name == "UnknownTags":
				case used[field]:
					walk(path+"."+name, field.Type())
				default:
					unused = append(unused, path+"."+name)
				}
			}
		}
	}
	for _, request := range requests {
		walk(request, messages.Scope().Lookup(request+"Request").Type())
	}
	return unused
}

// unusedKafkaFields explains each field that no handler reads.
var unusedKafkaFields = []optiontable.Row{
	optiontable.Disregards("They are for Kafka's followers and controllers. weir has no followers",
		`Fetch.ClusterID Fetch.ReplicaState.Epoch Fetch.Topics.Partitions.LastFetchedEpoch
		Fetch.Topics.Partitions.LogStartOffset Fetch.Topics.Partitions.ReplicaDirectoryID
		Fetch.Topics.Partitions.HighWatermark ListOffsets.ReplicaID OffsetForLeaderEpoch.ReplicaID`),
	optiontable.Disregards("They exist only in versions that neither weir nor Kafka 4.4 serves",
		`ListOffsets.Topics.Partitions.MaxNumOffsets OffsetCommit.Topics.Partitions.Timestamp
		ShareFetch.Topics.Partitions.PartitionMaxBytes`),
	optiontable.Disregards("Kafka applies it only to tiered storage. The client's request timeout still applies",
		"ListOffsets.TimeoutMillis"),
	optiontable.Disregards("No election takes place, so the response does not wait", "ElectLeaders.TimeoutMillis"),
	optiontable.Disregards("Kafka only logs them", "JoinGroup.Reason LeaveGroup.Members.Reason"),
	optiontable.Disregards("Only an operator's abort uses this request", "WriteTxnMarkers.Markers.TransactionVersion"),
	optiontable.Disregards("The request changes nothing: it is refused unless each feature has that level already",
		"UpdateFeatures.FeatureUpdates.AllowDowngrade UpdateFeatures.FeatureUpdates.UpgradeType UpdateFeatures.ValidateOnly"),
	optiontable.Disregards("A hint for how to group the acquired records. `MaxRecords` limits them",
		"ShareFetch.BatchSize"),
	optiontable.Honours("They are converted to the form of version 4", optiontable.Named(
		"AddPartitionsToTxn.Topics.Topic AddPartitionsToTxn.Topics.Partitions")),
	optiontable.Refuses("A topology with patterns is refused", optiontable.Named(
		"StreamsGroupHeartbeat.Topology.Subtopologies.CopartitionGroups.SourceTopicRegex")),
	optiontable.Refuses("The whole request is refused", optiontable.Named(
		`CreateDelegationToken.Renewers CreateDelegationToken.MaxLifetimeMillis RenewDelegationToken.HMAC
		RenewDelegationToken.RenewTimeMillis ExpireDelegationToken.HMAC ExpireDelegationToken.ExpiryPeriodMillis
		DescribeDelegationToken.Owners AddRaftVoter.ClusterID AddRaftVoter.TimeoutMillis AddRaftVoter.VoterID
		AddRaftVoter.VoterDirectoryID AddRaftVoter.Listeners AddRaftVoter.AckWhenCommitted RemoveRaftVoter.ClusterID
		RemoveRaftVoter.VoterID RemoveRaftVoter.VoterDirectoryID`)),
}

// A new version of kmsg, or a new API, fails this test until each of its fields is read or explained. The tests of the
// APIs and the comparison with Kafka check what the handlers do with the fields.
func TestOptionTableOfKafkaFields(t *testing.T) {
	var requests []string
	r := testrig.NewHTTPCluster(t, "root")
	r.Do(r.Broker(1), func(c *testrig.Client) {
		for _, api := range testrig.Ask[*kmsg.ApiVersionsResponse](c, &kmsg.ApiVersionsRequest{}).ApiKeys {
			requests = append(requests, kmsg.NameForKey(api.ApiKey))
		}
	})
	optiontable.AssertDocumented(t, "kafka-options.md", "fields", unusedKafkaFields)
	require.ElementsMatch(t, optiontable.Names(unusedKafkaFields...), unusedFields(t, requests))
}
