package kubefleet

import (
	"cmp"
	"encoding/json"
	"maps"
)

// poolLabel marks the pods of a pool with the name of their PodTemplate.
const poolLabel = "weir-fleet"

// ownerAnnotation on a PodTemplate names another that also owns its pods. Kubernetes deletes a pod once all its owners
// are gone, so with only one, the removal of a pool would stop all its brokers at once.
const ownerAnnotation = "weir-fleet-owner"

type objectMeta struct {
	Name              string            `json:"name,omitempty"`
	UID               string            `json:"uid,omitempty"`
	ResourceVersion   string            `json:"resourceVersion,omitempty"`
	DeletionTimestamp string            `json:"deletionTimestamp,omitempty"`
	Labels            map[string]string `json:"labels,omitempty"`
	Annotations       map[string]string `json:"annotations,omitempty"`
	OwnerReferences   []ownerReference  `json:"ownerReferences,omitempty"`
}

type ownerReference struct {
	APIVersion string `json:"apiVersion"`
	Kind       string `json:"kind"`
	Name       string `json:"name"`
	UID        string `json:"uid"`
	Controller bool   `json:"controller"`
}

// pod is what the provider reads of an existing pod.
type pod struct {
	Metadata objectMeta
	Spec     struct{ NodeName string }
	Status   struct {
		Phase      string
		Conditions []podCondition
	}
}

type podCondition struct{ Type, Status, Reason, Message string }

// id is the --instance-id of the pod's broker.
func (p *pod) id() string { return p.Metadata.Name + "/" + p.Metadata.UID }

func (p *pod) terminating() bool { return p.Metadata.DeletionTimestamp != "" }

// finished reports whether the pod will never run again, as after an eviction by the kubelet.
func (p *pod) finished() bool { return p.Status.Phase == "Failed" || p.Status.Phase == "Succeeded" }

// live reports whether the pod counts towards the desired size.
func (p *pod) live() bool { return !p.terminating() && !p.finished() }

// refusal returns why the scheduler has found no node for the pod, or "".
func (p *pod) refusal() string {
	for _, c := range p.Status.Conditions {
		if p.Spec.NodeName == "" && c.Type == "PodScheduled" && c.Status == "False" {
			return "pod " + p.Metadata.Name + " is unschedulable: " + cmp.Or(c.Message, c.Reason)
		}
	}
	return ""
}

// manifest is a pod to create. Its spec stays undecoded, so that no field is lost.
type manifest struct {
	Metadata objectMeta                 `json:"metadata"`
	Spec     map[string]json.RawMessage `json:"spec"`
}

type podTemplate struct {
	Metadata objectMeta
	Template manifest
}

func (t *podTemplate) reference(isController bool) ownerReference {
	return ownerReference{"v1", "PodTemplate", t.Metadata.Name, t.Metadata.UID, isController}
}

// instantiate returns a pod that is deleted with the last of its owners.
func (t *podTemplate) instantiate(name string, owners []ownerReference) manifest {
	m := manifest{Spec: map[string]json.RawMessage{}, Metadata: objectMeta{
		Name: name, Labels: map[string]string{}, Annotations: t.Template.Metadata.Annotations,
		OwnerReferences: owners,
	}}
	maps.Copy(m.Metadata.Labels, t.Template.Metadata.Labels)
	m.Metadata.Labels[poolLabel] = t.Metadata.Name
	maps.Copy(m.Spec, t.Template.Spec)
	m.Spec["hostname"] = json.RawMessage(`"` + name + `"`) // with the template's subdomain, this gives it a DNS name
	return m
}

type deleteOptions struct {
	Preconditions preconditions `json:"preconditions"`
}

type preconditions struct {
	UID             string `json:"uid"`
	ResourceVersion string `json:"resourceVersion,omitempty"`
}
