package awsfleet

import (
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/weirmq/weir/internal/config/sizes"
)

type nodeProperties struct {
	InstanceType, SubnetID, PrivateIPAddress string
	LaunchTemplate                           launchReference
}

// requireMachine checks that a node has the type of a size, and an image that can run on it.
func (p *template) requireMachine(id string, size sizes.Size) {
	node := properties[nodeProperties](p, id)
	require.Equal(p.t, size.Machine, node.InstanceType, id)
	require.Equal(p.t, "1", node.LaunchTemplate.Version, "another version would replace the node")
	p.requireImage(node.LaunchTemplate, size)
}

func (p *template) requireImage(r launchReference, size sizes.Size) {
	suffix := map[string]string{"amd64": "-x86_64", "arm64": "-arm64"}[size.Arch]
	launch := p.launchOf(r)
	require.True(p.t, strings.HasSuffix(launch.ImageID, suffix), "%s for %s", launch.ImageID, size.Name)
	require.Equal(p.t, p.launch().UserData, launch.UserData)
}

func TestTemplateHasTheSizesOfTheTable(t *testing.T) {
	p := loadTemplate(t, testRegion, "10.90")
	require.Contains(t, p.initCommand(), " --size large ", "the default is the priced cluster")
	require.NotContains(t, p.initCommand(), "--retention", "only the operator may have records deleted")
	require.Len(t, p.Mappings["Sizes"], len(sizes.All()))
	userData := p.launch().UserData
	for _, size := range sizes.All() {
		p.values["Size"] = size.Name
		require.Contains(t, p.initCommand(), " --size "+size.Name+" ")
		require.Equal(t, userData, p.launch().UserData, "the nodes would never see a change")
		for _, g := range p.scalingGroups() {
			var types []string
			for _, o := range g.MixedInstancesPolicy.LaunchTemplate.Overrides {
				types = append(types, o.InstanceType)
			}
			require.Equal(t, map[bool][]string{true: size.SpotTypes, false: {size.Machine}}[g.spot()], types)
			p.requireImage(g.MixedInstancesPolicy.LaunchTemplate.LaunchTemplateSpecification, size)
		}
	}
}

func TestTemplateResizesOneNodeAtATime(t *testing.T) {
	nodes := []string{"Node1", "Node2", "Node3"}
	for _, from := range sizes.All() {
		for _, to := range sizes.All() {
			p := loadTemplate(t, testRegion, "10.90")
			p.values["Size"] = from.Name
			for next, id := range nodes {
				for _, waiting := range nodes[next:] {
					p.requireMachine(waiting, from)
				}
				p.values[id+"Size"] = to.Name
				p.requireMachine(id, to)
			}
		}
	}
}

// The evaluation fails at any reference to the network or the bucket that such a stack does not create.
func TestTemplateUsesAnExistingBucketAndVPC(t *testing.T) {
	p := loadTemplate(t, testRegion, "10.90")
	maps.Copy(p.values, map[string]string{
		"ExistingBucket": "old", "ExistingVpc": "vpc-1", "ExistingVpcCidr": "10.1.0.0/16",
		"ExistingSubnets": "subnet-a,subnet-b,subnet-c", "ExistingSubnetCidrs": "10.1.1.0/24,10.1.2.0/24,10.1.3.0/24",
		"NodeAddresses": "10.1.1.9,10.1.2.9,10.1.3.9",
	})
	for id, resource := range p.Resources {
		if resource.Condition == "" || p.holds(resource.Condition) {
			properties[struct{}](p, id)
		}
	}
	var everything string
	for _, output := range p.Outputs {
		value := output["Value"]
		everything += p.text(&value) + "\n"
	}
	for _, want := range []string{"s3://old?", testRegion + "b=10.1.2.9 ", testRegion + "c=10.1.3.0/24 "} {
		require.Contains(t, everything, want)
	}
	require.NotContains(t, p.initCommand(), "--retention", "a restored cluster would lose its older records")
	p.values["Retention"] = "7d"
	require.Contains(t, p.initCommand(), " --retention 7d ")
	require.NotContains(t, everything+p.launch().UserData["Fn::Base64"], "10.90.")
	node := properties[nodeProperties](p, "Node3")
	require.Equal(t, []string{"subnet-c", "10.1.3.9"}, []string{node.SubnetID, node.PrivateIPAddress})
	require.True(t, p.rights(p.property("Node1", "IamInstanceProfile")).allows("s3:PutObject", "arn:aws:s3:::old/wal/1"))
}
