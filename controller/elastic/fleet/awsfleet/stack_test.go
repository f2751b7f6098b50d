//go:build integration

package awsfleet

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	as "github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/harness/launch"
)

// portShift moves weir's ports, so that the test does not meet a server that listens on all addresses.
const portShift = 22000 - 9092

// stack stands in for a deployed template. Its VPC is a range of loopback addresses, moto has its Auto Scaling groups,
// and versitygw its data bucket. A directory is its setup bucket, and each instance has one as its file system.
type stack struct {
	*awsCluster
	*template
	t     *testing.T
	store launch.Gateway
}

// machineStubs are an instance's commands, together with a few real ones. None can reach a network or the system.
var machineStubs = map[string]string{
	"useradd":   ``,
	"systemctl": `echo "$*" >"$ROOT/systemctl"`,
	"hostname":  `echo "$IP "`,
	"aws": `[ "$1 $2" = "s3 cp" ] || exit 252
		from=${3#s3://}
		echo "$from" >>"$ROOT/fetched"
		[ "$5" != --recursive ] || from=$from.
		cp -RP --remove-destination "$BUCKETS/$from" "$4"`,
}

func newStack(t *testing.T) *stack {
	network := fmt.Sprintf("127.%d", 1+os.Getpid()%250)
	s := &stack{awsCluster: newCluster(t), template: loadTemplate(t, testRegion, network), t: t}
	s.store.Dir = t.TempDir()
	require.NoError(t, os.Mkdir(filepath.Join(s.store.Dir, s.lookup("DataBucket")), 0o700))
	require.NoError(t, s.store.Start(t.Context()))
	t.Cleanup(s.store.Kill)

	require.NoError(t, os.Mkdir(filepath.Join(s.dir, "commands"), 0o700))
	for name, body := range machineStubs {
		s.write("commands/"+name, "#!/bin/sh\n"+body+"\n")
	}
	for _, name := range []string{"cat", "chmod", "cp", "cut", "tr", s.weir} {
		path, err := exec.LookPath(name)
		require.NoError(t, err)
		require.NoError(t, os.Symlink(path, filepath.Join(s.dir, "commands", filepath.Base(name))))
	}
	s.createGroups()
	return s
}

func (s *stack) createGroups() {
	_, err := ec2.NewFromConfig(s.session.cfg).CreateLaunchTemplate(s.t.Context(), &ec2.CreateLaunchTemplateInput{
		LaunchTemplateName: new("launch"),
		LaunchTemplateData: &ec2types.RequestLaunchTemplateData{ImageId: new("ami-12c6146b"), InstanceType: "m5.large"},
	})
	require.NoError(s.t, err)
	for _, g := range s.scalingGroups() {
		mixed := &types.LaunchTemplate{LaunchTemplateSpecification: &types.LaunchTemplateSpecification{
			LaunchTemplateName: new("launch"), Version: new("1"),
		}}
		for _, o := range g.MixedInstancesPolicy.LaunchTemplate.Overrides {
			mixed.Overrides = append(mixed.Overrides, types.LaunchTemplateOverrides{InstanceType: &o.InstanceType})
		}
		_, err = as.NewFromConfig(s.session.cfg).CreateAutoScalingGroup(s.t.Context(), &as.CreateAutoScalingGroupInput{
			AutoScalingGroupName: &g.AutoScalingGroupName, AvailabilityZones: []string{s.zoneOf(g.VPCZoneIdentifier[0])},
			MinSize: &g.MinSize, MaxSize: &g.MaxSize, NewInstancesProtectedFromScaleIn: &g.NewInstancesProtectedFromScaleIn,
			MixedInstancesPolicy: &types.MixedInstancesPolicy{LaunchTemplate: mixed},
		})
		require.NoError(s.t, err)
	}
}

// env is the whole environment of a command.
func (s *stack) env(api string, metadata *metadataStub) []string {
	return append(awsEnv(api, metadata), "PATH="+filepath.Join(s.dir, "commands"), "BUCKETS="+s.dir,
		"AWS_ENDPOINT_URL_S3=http://"+s.store.Addr,
		"AWS_ACCESS_KEY_ID="+launch.AccessKey, "AWS_SECRET_ACCESS_KEY="+launch.SecretKey)
}

// operate runs a command on the operator's machine, where it finds the profile that weir init wrote.
func (s *stack) operate(command string) (string, error) {
	cmd := exec.CommandContext(s.t.Context(), "/bin/bash", "-c", command)
	cmd.Dir = s.dir
	cmd.Env = s.env(s.url, nil)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func (s *stack) mustOperate(command string) string {
	out, err := s.operate(command)
	require.NoError(s.t, err, "%s\n%s", command, out)
	return out
}

func (s *stack) initialize() {
	hosts := regexp.MustCompile(`(=[\d.]+) `)
	command := hosts.ReplaceAllString(s.initCommand(), fmt.Sprintf("$1:%d ", 9092+portShift))
	s.mustOperate("export AWS_CA_BUNDLE=/only/on/the/operators/machine; " + command)
}

// upload fills the setup bucket.
func (s *stack) upload() {
	bucket := s.lookup("SetupBucket")
	require.NoError(s.t, os.MkdirAll(filepath.Join(s.dir, bucket), 0o700))
	s.mustOperate("cp -RP --remove-destination commands/weir weir-cluster/node-* weir-cluster/fleet " + bucket)
	s.write(bucket+"/start-weir", shiftPorts(s.read("../../../../deploy/aws", "start-weir")))
}

func shiftPorts(script string) string {
	for _, port := range []int{9092, 9192, 9644} {
		script = strings.ReplaceAll(script, fmt.Sprint(":", port), fmt.Sprint(":", port+portShift))
	}
	return script
}

// api returns the address of moto for a role. A call that the role does not allow fails the test.
func (s *stack) api(rights policy) string {
	target, err := url.Parse(s.url)
	require.NoError(s.t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	return serve(s.t, func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil { // the caller was killed
			return
		}
		form, err := url.ParseQuery(string(body))
		assert.NoError(s.t, err)
		action := "ec2:" + form.Get("Action")
		if form.Get("Version") == "2011-01-01" {
			action = "autoscaling:" + form.Get("Action")
		}
		resource := groupARN(form.Get("AutoScalingGroupName"))
		if form.Has("InstanceId") { // of any group
			resource = groupARN(s.lookup("Spot1"))
		}
		assert.True(s.t, rights.allows(action, resource), "the role does not allow %s", body)
		r.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(w, r)
	})
}

// machine is an instance of the stack.
type machine struct {
	instance
	id, ip, zone, market, instanceType string
	rights                             policy
	root                               string
}

// node returns a new instance for one of the resources Node1 to Node3.
func (s *stack) node(resource string) *machine {
	return s.install(&machine{
		id: "i-" + s.lookup(resource), ip: s.property(resource, "PrivateIpAddress"), market: "on-demand",
		zone: s.zoneOf(s.property(resource, "SubnetId")), instanceType: s.property(resource, "InstanceType"),
		rights: s.rights(s.property(resource, "IamInstanceProfile")),
	})
}

// launched returns the instances of all groups by ID.
func (s *stack) launched(t require.TestingT) map[string]groupProperties {
	instances := map[string]groupProperties{}
	for _, g := range s.scalingGroups() {
		in := &as.DescribeAutoScalingGroupsInput{AutoScalingGroupNames: []string{g.AutoScalingGroupName}}
		out, err := as.NewFromConfig(s.session.cfg).DescribeAutoScalingGroups(s.t.Context(), in)
		require.NoError(t, err)
		for _, i := range out.AutoScalingGroups[0].Instances {
			instances[aws.ToString(i.InstanceId)] = g
		}
	}
	return instances
}

// addressIn returns an address of a subnet.
func (s *stack) addressIn(subnet string, last int) string {
	return fmt.Sprint(strings.TrimSuffix(s.property(s.logicalID(subnet), "CidrBlock"), "0/20"), last)
}

// spotBroker returns an instance that a group has launched, with the group's last type.
func (s *stack) spotBroker(id string, g groupProperties) *machine {
	offered := g.MixedInstancesPolicy.LaunchTemplate.Overrides
	return s.install(&machine{
		id: id, ip: s.addressIn(g.VPCZoneIdentifier[0], 100), market: "spot",
		zone: s.zoneOf(g.VPCZoneIdentifier[0]), instanceType: offered[len(offered)-1].InstanceType,
		rights: s.rights(s.launch().IamInstanceProfile.Name),
	})
}

// install runs the user data, and takes the machine's command from the systemd unit that it enables.
func (s *stack) install(m *machine) *machine {
	m.root = s.t.TempDir()
	m.metadata = newMetadataStub(s.t, m.id, map[string]string{
		"placement/availability-zone": m.zone, "instance-life-cycle": m.market, "instance-type": m.instanceType,
	})
	var local []string
	for _, dir := range []string{"/usr/local/bin", "/etc/systemd/system", "/var/lib/weir"} {
		require.NoError(s.t, os.MkdirAll(m.root+dir, 0o700))
		local = append(local, dir, m.root+dir)
	}
	// The lease allows for a busy test machine. Below the minimum rate, franz-go would bypass its zone's only broker.
	env := append(s.env(s.api(m.rights), m.metadata), "ROOT="+m.root, "IP="+m.ip, "WEIR_LEASE=10s",
		"WEIR_ZONE_ROUTING_MIN_RATE=0")
	script := exec.Command("/bin/bash", "-c", strings.NewReplacer(local...).Replace(s.launch().UserData["Fn::Base64"]))
	script.Env = env
	out, err := script.CombinedOutput()
	require.NoError(s.t, err, "%s", out)
	require.Regexp(s.t, `^enable --now .*weir\n$`, s.read(m.root, "systemctl"))

	unit := map[string]string{}
	for line := range strings.Lines(s.read(m.root, "etc/systemd/system/weir.service")) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		unit[key] = value
	}
	m.command = func() *exec.Cmd {
		cmd := exec.Command(unit["ExecStart"])
		cmd.Dir = unit["WorkingDirectory"]
		cmd.Env = env
		return cmd
	}
	return m
}

// run starts the machines' services and waits until they are ready.
func (s *stack) run(machines ...*machine) {
	for _, m := range machines {
		s.start(&m.Server, m.command())
	}
	for _, m := range machines {
		ready := func() bool { return strings.Contains(m.Output.Current(), launch.WeirReady) }
		require.NoError(s.t, m.Await(s.t.Context(), processTimeout, ready))
		require.Contains(s.t, m.Output.Current(), "set the capacity from the instance type")
		for key := range strings.FieldsSeq(s.read(m.root, "fetched")) {
			require.True(s.t, m.rights.allows("s3:GetObject", "arn:aws:s3:::"+key), "%s may not read %s", m.id, key)
		}
	}
}

func (s *stack) read(dir, name string) string {
	text, err := os.ReadFile(filepath.Join(dir, name))
	require.NoError(s.t, err)
	return string(text)
}
