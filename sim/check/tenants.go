package check

import "slices"

// The violations of tenancy.
const (
	NotConfined   ViolationKind = "NotConfined"   // a tenant saw or reached what it had not made itself
	LimitExceeded ViolationKind = "LimitExceeded" // a tenant has more partitions than its limit
)

// The work of tenancy.
const (
	WorkTenantNames   = "names shown to tenants"
	WorkTenantData    = "records and offsets read by tenants"
	WorkTenantRefused = "tenants refused a neighbour's topic id"
	WorkTenantFull    = "topics refused at a tenant's limit"
)

// TenantHistory is what tenants with the same names were shown.
type TenantHistory struct {
	// Names has, by tenant, every name that its client may use. They are fixed before the run.
	Names        map[string][]string `json:"names"`
	PartitionMax int                 `json:"partition_max"` // of each tenant
	Sightings    []Sighting          `json:"sightings"`
	Censuses     []Census            `json:"censuses"`
}

// SightingKind is what a tenant saw.
type SightingKind string

// The kinds of sightings.
const (
	SawName    SightingKind = "name"     // of a topic, a group or a transactional id, also within a message
	SawData    SightingKind = "data"     // Value is the tenant that wrote the record or committed the offset
	SawForeign SightingKind = "topic id" // Value is the response to a neighbour's: "unknown", or else its error code
)

// UnknownTopicID is the only Sighting.Value that a neighbour's topic id may have.
const UnknownTopicID = "unknown"

// Sighting is one part of a response to a tenant.
type Sighting struct {
	Tenant string       `json:"tenant"`
	API    string       `json:"api"`
	Kind   SightingKind `json:"kind"`
	Value  string       `json:"value"`
}

// Census is the partitions of a tenant in one listing of the operator.
type Census struct {
	Tenant     string `json:"tenant"`
	Partitions int    `json:"partitions"`
}

func checkTenants(h *History, v *Verdict) {
	t := h.Features.Tenants
	for _, s := range t.Sightings {
		switch {
		case s.Kind == SawName && slices.Contains(t.Names[s.Tenant], s.Value):
			v.Work.Add(WorkTenantNames, 1)
		case s.Kind == SawData && s.Value == s.Tenant:
			v.Work.Add(WorkTenantData, 1)
		case s.Kind == SawForeign && s.Value == UnknownTopicID:
			v.Work.Add(WorkTenantRefused, 1)
		default:
			v.add(NotConfined, Partition{}, nil, "%s showed tenant %s the %s %q", s.API, s.Tenant, s.Kind, s.Value)
		}
	}
	for _, c := range t.Censuses {
		if c.Partitions > t.PartitionMax {
			v.add(LimitExceeded, Partition{}, nil, "tenant %s has %d partitions, and may have %d",
				c.Tenant, c.Partitions, t.PartitionMax)
		}
	}
}

func tenantFalsifications() []Falsification {
	return []Falsification{
		{"a tenant sees a stored name", NotConfined, func(h *History) bool {
			return h.Features.Tenants != nil && changeFirst(h.Features.Tenants.Sightings,
				func(s *Sighting) bool { return s.Kind == SawName }, func(s *Sighting) { s.Value = "ns.x." + s.Value })
		}},
		{"a tenant outgrows its limit", LimitExceeded, func(h *History) bool {
			t := h.Features.Tenants
			return t != nil && changeFirst(t.Censuses,
				func(*Census) bool { return true }, func(c *Census) { c.Partitions = t.PartitionMax + 1 })
		}},
	}
}

// changeFirst changes the first element that fits, and reports whether there is one.
func changeFirst[E any](list []E, fits func(*E) bool, change func(*E)) bool {
	i := slices.IndexFunc(list, func(e E) bool { return fits(&e) })
	if i >= 0 {
		change(&list[i])
	}
	return i >= 0
}
