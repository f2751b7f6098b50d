package workload

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/internal/host"
	"github.com/weirmq/weir/sim/check"
	"github.com/weirmq/weir/sim/internal/importmodel"
)

// A quarter of the seeds, focused ones too, import a generated log with sparse batches, append times and gaps above 31
// bits. Two copiers pipeline and repeat their appends, follow the log's start, and copy a group's offset behind the
// group's own commit. Other clients seal, resume and promote behind an append, and write and abort transactions too
// early. The checks are these:
//
//   - Below the promoted end, each offset has the source's record and nothing else.
//   - A reported end is durable, a sealed one stays, and nothing expires above a hold.
//   - A pipelined append follows only its own predecessor, and no producer shares an id with one of Kafka.
//   - A group keeps its own offset.
//   - After the faults, the copy continues, is promoted at its ends and takes writes. A restore that skips offsets
//     stops it.

// These roles import generated topics. Their one operation is stored in plans, and its Pick decides what it does.
const (
	roleCopier     Role   = "copier"      // two of them copy the same partitions and groups
	rolePromoter   Role   = "promoter"    // seals, resumes and promotes while they copy
	roleImportUser Role   = "import-user" // reads, writes, aborts transactions and commits offsets
	opImport       OpKind = "import"
)

const (
	oracleImport = "online:Import"

	// WorkImportAppends counts the acknowledged appends of copiers.
	WorkImportAppends    = "import appends"
	workImportMismatches = "import appends that met another end"
	workImportsCompared  = "imported partitions compared with their source"

	importedEvents     = "imported-events"
	importedTable      = "imported-table"
	importedPartitions = 2
)

var importedTopics = []string{importedEvents, importedTable}

func isImported(topic string) bool { return slices.Contains(importedTopics, topic) }

func importFeature() *feature {
	return &feature{
		name: "import", transcribed: true, alone: true,
		roles: []Role{roleCopier, rolePromoter, roleImportUser}, ops: []OpKind{opImport},
		work:        []string{WorkImportAppends, workImportMismatches, workImportsCompared},
		drawClients: drawImportClients,
		drawOp:      func(d *drawer) Op { return Op{Kind: opImport, Patience: d.patience(), Pick: d.rng.Uint64()} },
		start:       newImportRun,
	}
}

// DrawImport adds an import to some runs, focused ones too, and returns its topics. It follows every draw that depends
// on the clients.
func (s *Settings) DrawImport(seed uint64) (topics []string) {
	clients := drawImportClients(stream(seed, "import", 0), s)
	if len(clients) == 0 || s.corruptsOnlyCopy() {
		return nil
	}
	s.Clients = append(s.Clients, clients...)
	return importedTopics
}

// drawImportClients gives every client the same Pick, so that any of them can stand for the source.
func drawImportClients(rng *rand.Rand, s *Settings) (clients []Client) {
	if rng.IntN(4) > 0 {
		return nil
	}
	source := rng.Uint64()
	add := func(role Role, operations time.Duration) {
		clients = append(clients, Client{
			ID: 240 + int32(len(clients)), Role: role, Machine: coreClients, Think: s.Duration / operations, Pick: source,
		})
	}
	add(roleCopier, 80)
	add(roleCopier, 80)
	add(rolePromoter, 20)
	add(roleImportUser, 80)
	return clients
}

// importRun is the import of one run.
type importRun struct {
	c          *Crowd
	partitions []*importedPartition // by topic, and then by index
	promoteAt  time.Duration        // of the run; nobody asks for a promotion before
	created    int                  // how many partitions each topic is known to have
	promoted   bool                 // a broker has reported the promotion
	groups     copiedGroups
}

func newImportRun(c *Crowd) featureRun {
	rng := c.settings.clientsIn(roleCopier, rolePromoter, roleImportUser)[0].Choices()
	r := &importRun{c: c, promoteAt: between(rng, c.settings.Duration/2, c.settings.Duration)}
	for _, topic := range importedTopics {
		codecs := []batch.Codec{batch.None, batch.Snappy} // the restore drill decodes only these after a compaction
		if topic == importedEvents {
			codecs = append(codecs, pick(rng, batch.Gzip, batch.LZ4, batch.Zstd))
		}
		for index := range int32(importedPartitions) {
			source := importmodel.NewSource(rng, codecs)
			r.partitions = append(r.partitions, &importedPartition{
				c: c, Partition: check.Partition{Topic: topic, Index: index},
				model: importmodel.NewCopy(source, source.EarlyOffset(rng)), cursors: map[int32]int64{},
			})
		}
	}
	r.groups = copiedGroups{of: r.partitions[0]}
	return r
}

// do ignores errors, because the judge of each response has failed the run if the error was no fault's.
func (r *importRun) do(a *actor, sc *host.Scope, op *Op) {
	if r.create(a, sc) != nil {
		return
	}
	rng := op.Choices()
	p := pick(rng, r.partitions...)
	switch choice := rng.IntN(16); {
	case a.role == rolePromoter:
		r.operate(a, sc, rng)
	case a.role == roleCopier && choice == 0:
		p.followLogStart(a, sc, rng)
	case a.role == roleCopier && choice < 3:
		r.groups.copy(a, sc)
	case a.role == roleCopier:
		p.copy(a, sc, rng)
	case choice == 0:
		p.abortTransaction(a, sc)
	case choice < 3:
		r.groups.takeOver(a, sc)
	case choice < 6:
		_ = p.write(a, sc, r.promoted)
	default:
		from := pick(rng, p.model.Deleted, max(p.model.Deleted, p.model.Durable()-1-rng.Int64N(30)))
		_, _ = p.fetch(a, sc, from, 1<<rng.IntN(16))
	}
}

// settle requires that the copy continues, that the topics can be promoted at its ends, and that they then take writes.
func (r *importRun) settle() error {
	if err := r.c.eventually("create the imported topics", r.create); err != nil {
		return err
	}
	if err := r.readBack(); err != nil {
		return err
	}
	if err := r.c.eventually("finish the import", r.finish); err != nil {
		return err
	}
	return r.onEachPartition("write to", func(p *importedPartition, a *actor, sc *host.Scope) error {
		_ = p.writeBesideKafkasProducer(a, sc) // a broker whose producer state is full refuses new producers
		return p.write(a, sc, true)
	})
}

func (r *importRun) finish(a *actor, sc *host.Scope) error {
	if _, err := r.ask(a, sc, r.request(importwire.Describe)); err != nil || r.promoted {
		return err
	}
	if _, err := r.ask(a, sc, r.request(importwire.Resume)); err != nil {
		return err
	}
	for _, p := range r.partitions {
		delete(p.cursors, a.id)
		if !p.copy(a, sc, stream(r.c.plan.Seed, "last import", p.Index)) {
			return errors.New("an append was not acknowledged")
		}
	}
	return r.promote(a, sc, false)
}

func (r *importRun) readBack() error {
	if r.created == 0 {
		return nil
	}
	return r.onEachPartition("compare", (*importedPartition).compare)
}

func (r *importRun) onEachPartition(verb string, do func(*importedPartition, *actor, *host.Scope) error) error {
	for _, p := range r.partitions {
		what := fmt.Sprint(verb, " ", p.Partition)
		if err := r.c.eventually(what, func(a *actor, sc *host.Scope) error { return do(p, a, sc) }); err != nil {
			return err
		}
	}
	return nil
}
