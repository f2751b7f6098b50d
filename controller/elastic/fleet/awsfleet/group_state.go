package awsfleet

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling/types"

	"github.com/weirmq/weir/controller/elastic/fleet"
)

// groupState is one description of an Auto Scaling group.
type groupState struct{ *types.AutoScalingGroup }

// check refuses settings under which a resize or a termination would not do what fleet.Provider promises.
func (s groupState) check(zone string) error {
	switch {
	case s.Status != nil && strings.HasPrefix(*s.Status, "Delete"):
		return errors.New("it is being deleted")
	case !aws.ToBool(s.NewInstancesProtectedFromScaleIn):
		return errors.New("scale-in protection is off, so AWS could terminate brokers without a drain; " +
			"update the group with --new-instances-protected-from-scale-in")
	case aws.ToInt32(s.MinSize) != 0:
		return fmt.Errorf("its minimum size is %d; set it to 0 and give the minimum with --scale", *s.MinSize)
	case zone != "" && len(s.AvailabilityZones) > 1:
		return fmt.Errorf("it is the pool of zone %s but spans %s; give it the subnets of one zone", zone,
			strings.Join(s.AvailabilityZones, ", "))
	case s.weighted():
		return errors.New("its capacity is not counted in instances; remove instance weights and the desired capacity type")
	case s.WarmPoolConfiguration != nil:
		return errors.New("it has a warm pool, whose instances would start brokers outside the fleet; delete the warm pool")
	}
	return nil
}

func (s groupState) weighted() bool {
	if unit := aws.ToString(s.DesiredCapacityType); unit != "" && unit != "units" {
		return true
	}
	return s.MixedInstancesPolicy != nil && s.MixedInstancesPolicy.LaunchTemplate != nil &&
		slices.ContainsFunc(s.MixedInstancesPolicy.LaunchTemplate.Overrides, func(o types.LaunchTemplateOverrides) bool {
			return o.WeightedCapacity != nil && *o.WeightedCapacity != "1"
		})
}

func (s groupState) desired() int { return int(aws.ToInt32(s.DesiredCapacity)) }

// instances omits those that an operator detached or put on standby: their brokers are outside the fleet.
func (s groupState) instances() []fleet.Instance {
	var list []fleet.Instance
	for _, i := range s.Instances {
		if state := string(i.LifecycleState); !strings.HasPrefix(state, "Detach") && !strings.HasSuffix(state, "Standby") {
			terminating := strings.HasPrefix(state, "Terminat")
			list = append(list, fleet.Instance{ID: aws.ToString(i.InstanceId), Terminating: terminating})
		}
	}
	slices.SortFunc(list, func(a, b fleet.Instance) int { return strings.Compare(a.ID, b.ID) })
	return list
}

// active counts the instances that count towards the desired size.
func (s groupState) active() int {
	return len(slices.DeleteFunc(s.instances(), func(i fleet.Instance) bool { return i.Terminating }))
}

func (s groupState) runs(id string) bool {
	return slices.Contains(s.instances(), fleet.Instance{ID: id})
}

func (s groupState) lists(id string) bool {
	return slices.ContainsFunc(s.Instances, func(i types.Instance) bool { return aws.ToString(i.InstanceId) == id })
}

func (s groupState) launching() bool {
	return slices.ContainsFunc(s.Instances, func(i types.Instance) bool {
		return strings.HasPrefix(string(i.LifecycleState), "Pending")
	})
}
