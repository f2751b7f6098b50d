//go:build integration

package awsfleet

import (
	"context"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	as "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/controller/elastic/fleet"
	"github.com/weirmq/weir/controller/elastic/fleet/ebsspec"
	"github.com/weirmq/weir/internal/harness/launch"
	"github.com/weirmq/weir/internal/host"
)

const processTimeout = 3 * time.Minute

// moto is a moto server with the empty groups "spot" and "on-demand".
type moto struct {
	url     string
	session *Session
	groups  *Groups
}

func freeAddr(t *testing.T) string {
	addr, err := launch.FreeAddr()
	require.NoError(t, err)
	return addr
}

// processEnv is the whole environment of a child process.
func processEnv(api string, metadata *metadataStub) []string {
	return append(awsEnv(api, metadata), "PATH="+os.Getenv("PATH"), "HOME="+os.Getenv("HOME"))
}

func startMoto(t *testing.T) *moto {
	addr := freeAddr(t)
	m := &moto{url: "http://" + addr}
	ip, port, _ := net.SplitHostPort(addr)
	cmd := exec.Command("moto_server", "--host", ip, "--port", port)
	cmd.Env = processEnv(m.url, nil)
	var server launch.Server
	_, err := server.Start(cmd, "Running on ", processTimeout)
	require.NoError(t, err, "make aws installs moto_server")
	t.Cleanup(server.Kill)

	m.session = openSession(t, m.url, nil)
	m.groups = m.session.Groups(named(t, "spot", "on-demand"))
	setup := m.session.cfg.Copy()
	setup.HTTPClient = nil // without a timeout: moto loads each service at its first request
	_, err = ec2.NewFromConfig(setup).DescribeVolumes(t.Context(), nil)
	require.NoError(t, err)
	client := as.NewFromConfig(setup)
	_, err = client.CreateLaunchConfiguration(t.Context(), &as.CreateLaunchConfigurationInput{
		LaunchConfigurationName: new("broker"), ImageId: new("ami-12c6146b"), InstanceType: new("m5.large"),
	})
	require.NoError(t, err)
	for _, name := range []string{"spot", "on-demand"} {
		_, err = client.CreateAutoScalingGroup(t.Context(), &as.CreateAutoScalingGroupInput{
			AutoScalingGroupName: &name, LaunchConfigurationName: new("broker"), AvailabilityZones: []string{testZone},
			MinSize: new(int32(0)), MaxSize: new(int32(6)), NewInstancesProtectedFromScaleIn: new(true),
		})
		require.NoError(t, err)
	}
	return m
}

func (m *moto) pool(t require.TestingT, market fleet.Market) fleet.Pool {
	pools, err := m.groups.Describe(nil)
	require.NoError(t, err)
	require.Len(t, pools, 2)
	if pools[0].Market == market {
		return pools[0]
	}
	return pools[1]
}

func (m *moto) volumes(t require.TestingT) []types.Volume {
	in := &ec2.DescribeVolumesInput{Filters: []types.Filter{filter("tag-key", tagVolume)}}
	out, err := ec2.NewFromConfig(m.session.cfg).DescribeVolumes(context.Background(), in)
	require.NoError(t, err)
	return out.Volumes
}

func TestGroupsOnMoto(t *testing.T) {
	m := startMoto(t)
	require.NoError(t, m.groups.Resize(nil, fleet.Spot, 3))
	require.NoError(t, m.groups.Resize(nil, fleet.OnDemand, 1))
	spot := m.pool(t, fleet.Spot)
	require.Len(t, spot.Instances, 3)

	_, err := as.NewFromConfig(m.session.cfg).SetInstanceProtection(t.Context(), &as.SetInstanceProtectionInput{
		AutoScalingGroupName: new("spot"), InstanceIds: []string{spot.Instances[0].ID}, ProtectedFromScaleIn: new(false),
	})
	require.NoError(t, err)
	require.NoError(t, m.groups.Resize(nil, fleet.Spot, 1))
	require.Equal(t, fleet.Pool{Market: fleet.Spot, Desired: 1, Instances: spot.Instances}, m.pool(t, fleet.Spot))

	require.NoError(t, m.groups.Resize(nil, fleet.Spot, 3))
	for _, p := range []*Groups{m.groups, m.session.Groups(named(t, "spot", "on-demand"))} { // of two leaders
		require.NoError(t, p.Terminate(nil, spot.Instances[0].ID))
		require.Equal(t, fleet.Pool{Market: fleet.Spot, Desired: 2, Instances: spot.Instances[1:]}, m.pool(t, fleet.Spot))
	}
	require.NoError(t, m.groups.Terminate(nil, m.pool(t, fleet.OnDemand).Instances[0].ID))
	require.Equal(t, fleet.Pool{Market: fleet.OnDemand}, m.pool(t, fleet.OnDemand))

	require.ErrorContains(t, m.groups.Resize(nil, fleet.Spot, 7), "maximum size is 6")
	require.Len(t, m.pool(t, fleet.Spot).Instances, 6)
	_, err = m.session.Groups(named(t, "typo", "")).Describe(nil)
	require.ErrorContains(t, err, `"typo": not found`)
}

func TestEBSVolumeMovesBetweenInstancesOnMoto(t *testing.T) {
	m := startMoto(t)
	require.NoError(t, m.groups.Resize(nil, fleet.Spot, 2))
	instances := m.pool(t, fleet.Spot).Instances
	formats := 0
	run := func(_ context.Context, name string, _ ...string) (string, error) {
		switch name {
		case "lsblk":
			return testDevice + " " + strings.Replace(*m.volumes(t)[0].VolumeId, "-", "", 1), nil
		case "blkid": // always blank, so that only the tag prevents a second format
			return "", exitError{name, 2}
		case "mkfs.xfs":
			formats++
		}
		return "", nil
	}
	cfg := EBSConfig{Spec: ebsspec.VolumeSpec{Type: "io2", IOPS: 1000}, Run: run}
	_, first := newEBS(t, m.url, instances[0].ID, cfg)
	_, second := newEBS(t, m.url, instances[1].ID, cfg)

	for range 2 {
		require.NoError(t, first.Create(nil, testUse, walBytes))
		require.NoError(t, first.Attach(nil, testUse))
	}
	require.ErrorIs(t, second.Attach(nil, testUse), host.ErrTimeout)
	require.NoError(t, second.Detach(nil, testUse))
	require.NoError(t, second.Attach(nil, testUse))
	require.Equal(t, 1, formats)
	volumes := m.volumes(t)
	require.Len(t, volumes, 1)
	v := volumes[0]
	require.Equal(t, instances[1].ID, *v.Attachments[0].InstanceId)
	require.Equal(t, []int32{4, 1000}, []int32{*v.Size, *v.Iops})
	require.True(t, aws.ToBool(v.Encrypted))

	for _, want := range []bool{true, false} {
		found, err := first.Delete(nil, testUse)
		require.NoError(t, err)
		require.Equal(t, want, found)
	}
	require.Empty(t, m.volumes(t))
}
