package awsfleet

import (
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

const testAccount = "111122223333"

// template is deploy/aws/weir.yaml with values for its parameters. It evaluates the functions that the file uses. A
// resource's physical ID is its logical ID in lower case, or the name of an Auto Scaling group.
type template struct {
	Parameters map[string]struct {
		Default string `yaml:"Default"`
	} `yaml:"Parameters"`
	Mappings   map[string]map[string]map[string]string `yaml:"Mappings"`
	Conditions map[string]yaml.Node                    `yaml:"Conditions"`
	Resources  map[string]struct {
		Type       string               `yaml:"Type"`
		Condition  string               `yaml:"Condition"`
		Properties map[string]yaml.Node `yaml:"Properties"`
	} `yaml:"Resources"`
	Outputs map[string]map[string]yaml.Node `yaml:"Outputs"`

	t      *testing.T
	values map[string]string
}

func loadTemplate(t *testing.T, region, network string) *template {
	text, err := os.ReadFile("../../../../deploy/aws/weir.yaml")
	require.NoError(t, err)
	p := &template{t: t, values: map[string]string{}}
	require.NoError(t, yaml.Unmarshal(text, p))
	for name, parameter := range p.Parameters {
		p.values[name] = parameter.Default
	}
	maps.Copy(p.values, map[string]string{
		"AWS::Partition": "aws", "AWS::Region": region, "AWS::AccountId": testAccount, "AWS::StackName": "weir",
		"Zone1": region + "a", "Zone2": region + "b", "Zone3": region + "c", "Network": network,
	})
	return p
}

// lookup is Ref, or GetAtt for a name with a dot.
func (p *template) lookup(name string) string {
	if value, ok := p.values[name]; ok {
		return value
	}
	id, attribute, _ := strings.Cut(name, ".")
	require.Contains(p.t, p.Resources, id)
	switch resource := p.Resources[id]; {
	case resource.Condition != "" && !p.holds(resource.Condition):
		require.Fail(p.t, "a reference to a resource that the stack does not create", id)
	case attribute == "CidrBlock":
		return p.property(id, attribute)
	case attribute == "Arn" && resource.Type == "AWS::S3::Bucket":
		return "arn:aws:s3:::" + p.lookup(id)
	case resource.Type == "AWS::AutoScaling::AutoScalingGroup":
		return p.property(id, "AutoScalingGroupName")
	}
	return strings.ToLower(name)
}

func (p *template) holds(name string) bool {
	require.Contains(p.t, p.Conditions, name)
	condition := p.Conditions[name]
	return p.text(&condition) == "true"
}

// text evaluates a node whose value is a string.
func (p *template) text(n *yaml.Node) string {
	switch n.Tag {
	case "!Ref", "!GetAtt":
		return p.lookup(n.Value)
	case "!Sub":
		return p.substitute(n)
	case "!Equals":
		return strconv.FormatBool(p.text(n.Content[0]) == p.text(n.Content[1]))
	case "!If":
		if p.holds(n.Content[0].Value) {
			return p.text(n.Content[1])
		}
		return p.text(n.Content[2])
	case "!Not":
		return strconv.FormatBool(p.text(n.Content[0]) != "true")
	case "!FindInMap":
		value := p.Mappings[n.Content[0].Value][p.text(n.Content[1])][p.text(n.Content[2])]
		require.NotEmpty(p.t, value, "line %d", n.Line)
		return value
	case "!Split", "!Join": // a list is its items with commas
		return p.text(n.Content[1])
	case "!Select":
		index, err := strconv.Atoi(n.Content[0].Value)
		require.NoError(p.t, err)
		return strings.Split(p.text(n.Content[1]), ",")[index]
	}
	require.Equal(p.t, yaml.ScalarNode, n.Kind, "line %d: the test does not know %s", n.Line, n.Tag)
	return n.Value
}

func (p *template) substitute(n *yaml.Node) string {
	var own map[string]yaml.Node
	if n.Kind == yaml.SequenceNode {
		require.NoError(p.t, n.Content[1].Decode(&own))
		n = n.Content[0]
	}
	return regexp.MustCompile(`\$\{.*?}`).ReplaceAllStringFunc(n.Value, func(variable string) string {
		name := variable[2 : len(variable)-1]
		if value, ok := own[name]; ok {
			return p.text(&value)
		}
		return p.lookup(name)
	})
}

func (p *template) property(id, name string) string {
	n := p.Resources[id].Properties[name]
	return p.text(&n)
}

// toJSON evaluates any node. Every scalar becomes a string, as it does in CloudFormation.
func (p *template) toJSON(n *yaml.Node) string {
	var parts []string
	switch n.ShortTag() {
	case "!!seq":
		for _, item := range n.Content {
			parts = append(parts, p.toJSON(item))
		}
		return "[" + strings.Join(parts, ",") + "]"
	case "!!map":
		for pair := range slices.Chunk(n.Content, 2) {
			parts = append(parts, p.toJSON(pair[0])+":"+p.toJSON(pair[1]))
		}
		return "{" + strings.Join(parts, ",") + "}"
	}
	return strconv.Quote(p.text(n))
}

// properties decodes those of a resource.
func properties[T any](p *template, id string) (value T) {
	var parts []string
	for name, n := range p.Resources[id].Properties {
		parts = append(parts, strconv.Quote(name)+":"+p.toJSON(&n))
	}
	require.NoError(p.t, json.Unmarshal([]byte("{"+strings.Join(parts, ",")+"}"), &value), id)
	return value
}

func (p *template) ofType(name string) (ids []string) {
	for _, id := range slices.Sorted(maps.Keys(p.Resources)) {
		if p.Resources[id].Type == name {
			ids = append(ids, id)
		}
	}
	return ids
}

// logicalID is the inverse of Ref.
func (p *template) logicalID(physical string) string {
	ids := slices.DeleteFunc(slices.Collect(maps.Keys(p.Resources)), func(id string) bool {
		return p.Resources[id].Condition != "" && !p.holds(p.Resources[id].Condition)
	})
	i := slices.IndexFunc(ids, func(id string) bool { return p.lookup(id) == physical })
	require.NotEqual(p.t, -1, i, "no resource is %q", physical)
	return ids[i]
}

func (p *template) zoneOf(subnet string) string {
	return p.property(p.logicalID(subnet), "AvailabilityZone")
}

func (p *template) initCommand() string {
	n := p.Outputs["InitCommand"]["Value"]
	return p.text(&n)
}

type launchData struct {
	ImageID            string
	IamInstanceProfile struct{ Name string }
	UserData           map[string]string
}

func (p *template) launch() launchData {
	return p.launchOf(launchReference{LaunchTemplateID: "launch"})
}

type launchReference struct{ LaunchTemplateID, Version string }

func (p *template) launchOf(r launchReference) launchData {
	return properties[struct{ LaunchTemplateData launchData }](p, p.logicalID(r.LaunchTemplateID)).LaunchTemplateData
}

type groupProperties struct {
	AutoScalingGroupName             string
	VPCZoneIdentifier                []string
	MinSize, MaxSize                 int32 `json:",string"`
	NewInstancesProtectedFromScaleIn bool  `json:",string"`
	MixedInstancesPolicy             struct {
		InstancesDistribution struct{ OnDemandPercentageAboveBaseCapacity string }
		LaunchTemplate        struct {
			LaunchTemplateSpecification launchReference
			Overrides                   []struct{ InstanceType string }
		}
	}
}

func (g groupProperties) spot() bool {
	return g.MixedInstancesPolicy.InstancesDistribution.OnDemandPercentageAboveBaseCapacity == "0"
}

func (p *template) scalingGroups() (list []groupProperties) {
	for _, id := range p.ofType("AWS::AutoScaling::AutoScalingGroup") {
		list = append(list, properties[groupProperties](p, id))
	}
	return list
}

type policy struct {
	Statement []statement
}

type statement struct {
	Sid, Effect, Resource string
	Action                []string
}

func (r policy) allows(action, resource string) bool {
	return slices.ContainsFunc(r.Statement, func(s statement) bool {
		pattern := "^" + strings.ReplaceAll(regexp.QuoteMeta(s.Resource), `\*`, ".*") + "$"
		return s.Effect == "Allow" && slices.Contains(s.Action, action) && regexp.MustCompile(pattern).MatchString(resource)
	})
}

// rights returns all statements of the role of an instance profile.
func (p *template) rights(profile string) (all policy) {
	type document struct{ PolicyDocument policy }
	name := properties[struct{ Roles []string }](p, p.logicalID(profile)).Roles[0]
	role := properties[struct {
		ManagedPolicyArns []string
		Policies          []document
	}](p, p.logicalID(name))
	for _, arn := range role.ManagedPolicyArns {
		role.Policies = append(role.Policies, properties[document](p, p.logicalID(arn)))
	}
	for _, d := range role.Policies {
		all.Statement = append(all.Statement, d.PolicyDocument.Statement...)
	}
	return all
}

func groupARN(name string) string {
	return "arn:aws:autoscaling:" + testRegion + ":" + testAccount + ":autoScalingGroup:" + testUUID +
		":autoScalingGroupName/" + name
}

// actions returns those of the statements that keep accepts, sorted.
func (r policy) actions(keep func(statement) bool) (list []string) {
	for _, s := range r.Statement {
		if keep(s) {
			list = append(list, s.Action...)
		}
	}
	slices.Sort(list)
	return slices.Compact(list)
}

func TestTemplateGrantsTheActionsOfTheExamplePolicy(t *testing.T) {
	text, err := os.ReadFile("../../../../docs/examples/iam-policy.json")
	require.NoError(t, err)
	var example policy
	require.NoError(t, json.Unmarshal(text, &example))
	p := loadTemplate(t, testRegion, "10.90")
	everyNode := []string{"EveryNodeBucket", "EveryNodeObjects", "EveryNodeCapacity"}
	for profile, sids := range map[string][]string{
		p.launch().IamInstanceProfile.Name:        everyNode,
		p.property("Node1", "IamInstanceProfile"): append(everyNode, "ControllerFleet"),
	} {
		want := example.actions(func(s statement) bool { return slices.Contains(sids, s.Sid) })
		got := p.rights(profile).actions(func(s statement) bool { return s.Sid != "SessionManager" })
		require.Equal(t, want, got, profile)
	}
}

func TestTemplateGrantsRightsOnlyOnItsOwnResources(t *testing.T) {
	p := loadTemplate(t, testRegion, "10.90")
	node := p.rights(p.property("Node1", "IamInstanceProfile"))
	broker := p.rights(p.launch().IamInstanceProfile.Name)
	for _, c := range []struct {
		action, resource string
		node, broker     bool
	}{
		{"s3:ListBucket", "arn:aws:s3:::databucket", true, true},
		{"s3:DeleteObject", "arn:aws:s3:::databucket/wal/1", true, true},
		{"s3:GetObject", "arn:aws:s3:::other/weir", false, false},
		{"s3:PutObject", "arn:aws:s3:::setupbucket/weir", false, false},
		{"s3:GetObject", "arn:aws:s3:::setupbucket/weir-arm64", true, true},
		{"s3:GetObject", "arn:aws:s3:::setupbucket/node-2/node.key", true, false},
		{"s3:GetObject", "arn:aws:s3:::setupbucket/fleet/node.key", false, true},
		{"s3:GetObject", "arn:aws:s3:::setupbucket/ca/ca.key", false, false},
		{"autoscaling:TerminateInstanceInAutoScalingGroup", groupARN(p.lookup("OnDemand2")), true, false},
		{"autoscaling:TerminateInstanceInAutoScalingGroup", groupARN("weir-test.spot-1"), false, false},
	} {
		require.Equal(t, c.node, node.allows(c.action, c.resource), "a node: %v", c)
		require.Equal(t, c.broker, broker.allows(c.action, c.resource), "a fleet broker: %v", c)
	}
}

func TestTemplateNamesEachGroupWithItsZoneAndMarket(t *testing.T) {
	p := loadTemplate(t, testRegion, "10.90")
	named := map[bool][]string{}
	for _, g := range p.scalingGroups() {
		require.Len(t, g.VPCZoneIdentifier, 1)
		named[g.spot()] = append(named[g.spot()], p.zoneOf(g.VPCZoneIdentifier[0])+"="+g.AutoScalingGroupName)
		require.Equal(t, g.spot(), len(g.MixedInstancesPolicy.LaunchTemplate.Overrides) > 1, "several spot types")
	}
	for flag, spot := range map[string]bool{"--aws-spot-group": true, "--aws-on-demand-group": false} {
		require.Len(t, named[spot], 3)
		require.Contains(t, p.initCommand()+" ", flag+" "+strings.Join(named[spot], ",")+" ")
	}
}

func TestTemplateCertifiesThePrivateNamesOfItsRegion(t *testing.T) {
	for region, domain := range map[string]string{"us-east-1": "ec2.internal", "eu-west-1": "eu-west-1.compute.internal"} {
		p := loadTemplate(t, region, "10.90")
		require.Contains(t, p.initCommand(), " --fleet-domain "+domain+" ")
		require.Contains(t, p.launch().UserData["Fn::Base64"], " FLEET_DOMAIN="+domain+"\n")
	}
}
