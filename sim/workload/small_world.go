package workload

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/internal/window"
)

// A focused seed spends its whole run on one or two features. An ordinary seed gives each of them about one
// operation in a hundred, and hardly a fault inside its windows.

const (
	smallWorldsInTen = 4
	// smallWorldRate multiplies the operations of the features' clients.
	smallWorldRate = 3
	// smallWorldKafkaOps is about how many operations each of the remaining Kafka clients has.
	smallWorldKafkaOps = 100
	// smallWorldAttempts bounds the search for a draw that has the chosen features. Only a feature that the topology
	// lacks uses them up.
	smallWorldAttempts = 200
)

// smallWorldSubjects lists what a focused seed can be about, each after what it depends on.
func smallWorldSubjects() []*feature {
	retention := &feature{name: "retention", roles: []Role{RoleTrimmer},
		drawClients: func(rng *rand.Rand, s *Settings) []Client { s.DrawTrimmer(rng); return nil }}
	transactions := &feature{name: "transactions", roles: []Role{RoleTransactor, RoleTransformer, RoleCommittedReader},
		topics:      []string{PaymentsTopic, BalancesTopic, "__transaction_state", "__consumer_offsets"},
		drawClients: func(rng *rand.Rand, s *Settings) []Client { s.DrawTransactions(rng); return nil }}
	return append([]*feature{retention, transactions}, allFeatures()...)
}

// DrawSmallWorld makes some seeds focused seeds, and returns the topics that their features depend on. It stands for
// DrawTrimmer, DrawTransactions and DrawFeatures, and follows DrawMistakes and the draws that corrupt data.
func (s *Settings) DrawSmallWorld(seed uint64) (topics []string, small bool) {
	rng := stream(seed, "small world", 0)
	if rng.IntN(10) >= smallWorldsInTen {
		return nil, false
	}
	s.Beyond, s.Ring, s.Mistakes = nil, nil, MistakeSettings{}
	s.keepFewKafkaClients()
	kafka := len(s.Clients)
	subjects := slices.DeleteFunc(smallWorldSubjects(), func(f *feature) bool { return f.alone })
	for s.SmallWorld == nil {
		chosen := chooseSubjects(rng, subjects)
		needed, drawSeed := s.findDraw(rng, subjects, chosen)
		*s = s.withFeatures(drawSeed, needed)
		for _, f := range needed {
			s.SmallWorld = append(s.SmallWorld, f.name)
			topics = append(topics, f.topics...)
		}
	}
	for i := kafka; i < len(s.Clients); i++ {
		s.Clients[i].Think /= smallWorldRate
	}
	return topics, true
}

// keepFewKafkaClients keeps the first client of each role, which is at the core. Several features read what they write.
func (s *Settings) keepFewKafkaClients() {
	s.Clients = slices.CompactFunc(s.Clients, func(a, b Client) bool { return a.Role == b.Role })
	s.Clients = slices.DeleteFunc(s.Clients, func(c Client) bool { return c.Role == RoleAdmin || c.Role == RoleMember })
	for i := range s.Clients {
		s.Clients[i].Think = s.Duration / smallWorldKafkaOps
	}
}

// chooseSubjects prefers the subjects with many windows, which have the most ways to go wrong.
func chooseSubjects(rng *rand.Rand, subjects []*feature) []*feature {
	var lots []*feature
	for _, f := range subjects {
		var alone Settings
		for _, role := range f.roles {
			alone.Clients = append(alone.Clients, Client{Role: role})
		}
		lots = append(lots, slices.Repeat([]*feature{f}, 2+len(alone.featureWindows()))...)
	}
	if rng.IntN(2) == 0 {
		return []*feature{pick(rng, lots...)}
	}
	return []*feature{pick(rng, lots...), pick(rng, lots...)}
}

// findDraw finds a seed that draws the chosen features, and leaves out every other that they can do without. So no
// feature has to declare what it depends on. It returns no feature if it finds no such seed.
func (s *Settings) findDraw(rng *rand.Rand, subjects, chosen []*feature) (needed []*feature, seed uint64) {
	suffice := func(features []*feature) bool {
		drawn := s.withFeatures(seed, features)
		return !slices.ContainsFunc(chosen, func(f *feature) bool { return !withFeature(f)(&drawn) })
	}
	for range smallWorldAttempts {
		seed = rng.Uint64()
		if !suffice(subjects) {
			continue
		}
		needed = subjects
		for i := len(needed) - 1; i >= 0; i-- {
			if fewer := slices.Concat(needed[:i], needed[i+1:]); suffice(fewer) {
				needed = fewer
			}
		}
		break
	}
	return needed, seed
}

// withFeatures returns a copy of s with the clients that the features draw from a seed.
func (s *Settings) withFeatures(seed uint64, features []*feature) Settings {
	with := *s
	with.Clients = slices.Clone(s.Clients)
	for _, f := range features {
		clients := f.drawClients(stream(seed, f.name, 0), &with)
		with.Clients = append(with.Clients, clients...)
	}
	return with
}

// featureWindows lists the windows that only the clients of features reach.
func (s *Settings) featureWindows() (windows []window.ID) {
	for _, g := range windowGroups() {
		if !g.onlyCluster && g.reachable(s) && !g.reachable(&Settings{}) {
			windows = append(windows, g.windows...)
		}
	}
	return windows
}

// aimAtFeatures draws the aims of a focused seed. Its faults are short, so that the clients get to meet all of them.
func (s *Settings) aimAtFeatures(rng *rand.Rand) {
	windows := s.featureWindows()
	if len(windows) == 0 { // a feature without windows of its own
		windows = []window.ID{window.GroupDecided, window.GroupDurable, window.GarbageChosen, window.SnapshotStored}
	}
	for range 8 + rng.IntN(5) {
		aim := s.drawAim(rng, windows)
		aim.At = time.Duration(rng.Int64N(int64(s.Duration)))
		if aim.Fault != AimCrash && rng.IntN(2) == 0 {
			aim.Fault, aim.For = AimCrash, 0
		}
		s.Aims = append(s.Aims, aim)
	}
}

// isShort reports whether the plan has fewer operations than a seed draws.
func (p *Plan) isShort() bool {
	if p.Settings.SmallWorld != nil || p.Settings.Core {
		return len(p.Ops) < 2*smallWorldKafkaOps
	}
	return len(p.Ops) < opsLeast
}
