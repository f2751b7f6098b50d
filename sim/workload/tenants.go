package workload

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
)

// In this workload, two tenants log in, and then create, write, read, commit and list under the same names. They try
// each other's topic IDs, and ask for too many partitions at once.
//
// Every name, record and offset that a tenant is shown must be its own, and its partitions must stay within its limit.
// After the faults, each tenant must log in and read its last record, and the operator must see the stored names.

// RoleTenant is the client of one of two tenants, which use the same names.
const RoleTenant Role = "tenant"

// OpUseNamespace sends a few requests as a tenant. It is stored in plans.
const OpUseNamespace OpKind = "use-namespace"

// WorkTenantsKept counts the tenants that read their last record back after the faults.
const WorkTenantsKept = "tenants read back"

const (
	firstTenantClient = 160
	// tenantPartitions is the limit of each tenant. Its client asks for twice as many.
	tenantPartitions = 3
	// tenantTopic is the topic that each tenant writes and reads.
	tenantTopic = "guarded-a"
)

// neighbours has one name that begins the other.
var neighbours = []string{"team", "team-b"}

func tenantFeature() *feature {
	return &feature{
		name: "tenants", transcribed: true, roles: []Role{RoleTenant}, ops: []OpKind{OpUseNamespace},
		work: []string{
			check.WorkTenantNames, check.WorkTenantData, check.WorkTenantRefused, check.WorkTenantFull, WorkTenantsKept,
		},
		drawClients: drawTenantClients, start: startTenants,
		drawOp: func(d *drawer) Op { return Op{Kind: OpUseNamespace, Patience: requestTimeout, Pick: d.rng.Uint64()} },
	}
}

func drawTenantClients(rng *rand.Rand, _ *Settings) (clients []Client) {
	if rng.IntN(2) == 0 {
		return nil
	}
	for i := range int32(len(neighbours)) {
		clients = append(clients, Client{
			ID: firstTenantClient + i, Role: RoleTenant, Machine: coreClients, Think: 500 * time.Millisecond,
			Pick: rng.Uint64(),
		})
	}
	return clients
}

// tenantRun is the state of the two tenants in one run.
type tenantRun struct {
	c        *Crowd
	history  *check.TenantHistory
	tenants  map[string]*tenantState
	versions map[int16]kmsg.ApiVersionsResponseApiKey // that the brokers serve, by API key
}

type tenantState struct {
	name    string
	created bool
	topicID [16]byte // of its tenantTopic, once its client has seen that
	acked   int64    // the offset after its last acknowledged record there

	routes map[saslRoute]string
}

// storedName is written out here, so that the oracle takes nothing from package tenant.
func (t *tenantState) storedName(name string) string { return "ns." + t.name + "." + name }

// names returns what a tenant calls its topics, groups and transactional ids. Only the last is its own alone.
func (t *tenantState) names() []string {
	return []string{tenantTopic, tenantTopic + "b", topicName, "ns.other.x", "extra", "only-" + t.name}
}

func startTenants(c *Crowd) featureRun {
	h := &check.TenantHistory{Names: map[string][]string{}, PartitionMax: tenantPartitions}
	r := &tenantRun{c: c, history: h, tenants: map[string]*tenantState{},
		versions: map[int16]kmsg.ApiVersionsResponseApiKey{}}
	for _, name := range neighbours {
		r.tenants[name] = &tenantState{name: name, routes: map[saslRoute]string{}}
		h.Names[name] = r.tenants[name].names()
	}
	c.history.Features.Tenants = h
	return r
}

func (r *tenantRun) do(a *actor, sc *host.Scope, op *Op) {
	k := &tenantClient{
		tenantRun: r, a: a, sc: sc, rng: op.Choices(),
		self: r.tenants[neighbours[a.id&1]], other: r.tenants[neighbours[1-a.id&1]],
	}
	defer k.hangUp()
	if !k.self.created {
		k.self.created = k.create() == nil
	}
	if k.self.created {
		k.use()
	}
}

func (r *tenantRun) settle() error { return nil }

// readBack requires each tenant to log in and find its last record.
func (r *tenantRun) readBack() error {
	for _, name := range neighbours {
		t := r.tenants[name]
		if !t.created {
			continue
		}
		rng := stream(r.c.plan.Seed, "read as tenant", 0)
		err := r.c.eventually("read as tenant "+name, func(a *actor, sc *host.Scope) error {
			k := &tenantClient{tenantRun: r, a: a, sc: sc, rng: rng, self: t}
			defer k.hangUp()
			return errors.Join(r.takeCensus(k, t), k.readLast())
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// takeCensus counts a tenant's partitions as the operator, who sees stored names.
func (r *tenantRun) takeCensus(k *tenantClient, t *tenantState) error {
	resp, err := k.a.wire.do(k.sc, &kmsg.MetadataRequest{Version: 9})
	if err != nil {
		return err
	}
	census, names := check.Census{Tenant: t.name}, []string{}
	for _, topic := range resp.(*kmsg.MetadataResponse).Topics {
		if name, own := strings.CutPrefix(*topic.Topic, t.storedName("")); own {
			census.Partitions += len(topic.Partitions)
			names = append(names, name)
		}
	}
	if t.acked > 0 && !slices.Contains(names, tenantTopic) {
		return fmt.Errorf("the operator does not see the topic %s", t.storedName(tenantTopic))
	}
	r.history.Censuses = append(r.history.Censuses, census)
	return nil
}
