package weirtest

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirmq/weir/fault"
	"github.com/weirmq/weir/sim/workload"
)

// planMachine is what the plan of WithFaults calls the broker that runs it.
const planMachine = "weir"

// faultPlan is one WithFaults option.
type faultPlan struct {
	text    string
	brokers []int32 // empty = all
	steps   fault.Plan
}

func (p *faultPlan) parse(brokers int) (err error) {
	for _, id := range p.brokers {
		if err := checkBroker(id, brokers); err != nil {
			return err
		}
	}
	volumes := []string{"weir:wal", "weir:meta", "weir:node", "weir:store"}
	if brokers > 1 {
		volumes = []string{"weir:cluster", "weir:node", "weir:store"}
	}
	p.steps, err = parsePlan(p.text, func(step fault.Step) error {
		var unsuited *fault.UnsuitedError
		switch {
		case errors.As(fault.CheckReal(fault.Plan{step}, planMachine), &unsuited):
			return errors.New(unsuited.Text)
		case step.Kind == fault.ProcessStop:
			return fmt.Errorf("%s would suspend the test's own process; use %s in Simulate", step.Kind, fault.Pause)
		case step.Kind.Info().On == fault.OnVolume:
			return checkTarget("volume", step.Target, append(volumes, fault.Any))
		}
		return nil
	})
	return err
}

func (p *faultPlan) appliesTo(id int32) bool {
	return id != controllerID && (len(p.brokers) == 0 || slices.Contains(p.brokers, id))
}

// checkFired returns an error that lists the steps which have fired on no broker.
func (c *Cluster) checkFired() error {
	var unfired fault.Plan
	for _, p := range c.plans {
		steps := slices.Clone(p.steps)
		for _, s := range c.brokers {
			if p.appliesTo(s.id) {
				pending := s.unfired()
				steps = slices.DeleteFunc(steps, func(step fault.Step) bool { return !slices.Contains(pending, step) })
			}
		}
		unfired = append(unfired, steps...)
	}
	if len(unfired) > 0 {
		return fmt.Errorf("these faults never fired:\n%s", strings.TrimSpace(unfired.String()))
	}
	return nil
}

// parseSimPlan parses a plan for a simulated cluster.
func parseSimPlan(text string, brokers int) (fault.Plan, error) {
	machines, volumes := []string{nodeName(controllerID)}, []string{fault.Any, "controller:meta", "controller:node"}
	for id := range int32(brokers) {
		name := nodeName(id + 1)
		machines, volumes = append(machines, name), append(volumes, name+":cluster", name+":node")
	}
	ends := append([]string{workload.CoreClients, workload.StoreSide}, machines...)
	return parsePlan(text, func(step fault.Step) error {
		switch info := step.Kind.Info(); {
		case info.OnlyReal || info.On == fault.OnClient:
			return fmt.Errorf("a scenario cannot inject %s", step.Kind)
		case info.Promise == fault.Beyond:
			return fmt.Errorf("a scenario cannot inject %s, which destroys the only copy of data", step.Kind)
		case info.On == fault.OnMachine:
			return checkTarget("machine", step.Target, machines)
		case info.On == fault.OnVolume:
			return checkTarget("volume", step.Target, volumes)
		case info.On == fault.OnStore:
			return checkTarget("store", step.Target, []string{fault.StoreTarget, fault.Any})
		case info.On == fault.OnLink && step.Target != fault.Any:
			from, to, ok := strings.Cut(step.Target, ">")
			if !ok {
				return fmt.Errorf("%s applies to a link such as clients>broker1, not %q", step.Kind, step.Target)
			}
			return errors.Join(checkTarget("machine", from, ends), checkTarget("machine", to, ends))
		}
		return nil
	})
}

// parsePlan parses a plan and validates each step. Its errors give the line.
func parsePlan(text string, validate func(fault.Step) error) (fault.Plan, error) {
	plan, err := fault.Parse(text)
	var syntax *fault.SyntaxError
	switch {
	case errors.As(err, &syntax):
		return nil, fmt.Errorf("fault plan line %d, column %d: %s", syntax.Line, syntax.Column, syntax.Text)
	case err != nil:
		return nil, err
	case len(plan) == 0:
		return nil, errors.New(`the fault plan has no steps; write one per line, such as "0s store O1.throttle"`)
	}
	for _, step := range plan {
		if err := validate(step); err != nil {
			return nil, fmt.Errorf("fault plan line %d: %w", fault.LineOf(text, step), err)
		}
	}
	return plan, nil
}

func checkTarget(what, target string, known []string) error {
	if !slices.Contains(known, target) {
		return fmt.Errorf("unknown %s %q; use one of %s", what, target, strings.Join(known, ", "))
	}
	return nil
}
