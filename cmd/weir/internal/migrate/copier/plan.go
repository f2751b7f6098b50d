package copier

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/weirmq/weir/broker/batch"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

// Plan says what an import would copy.
type Plan struct {
	SourceCluster string      `json:"source_cluster"`
	Bytes         int64       `json:"bytes"`
	TransferCost  float64     `json:"transfer_cost"`
	Topics        []TopicPlan `json:"topics"`
	Groups        []GroupPlan `json:"groups"`
	Notes         []string    `json:"notes"`
}

// WayBack says what weir import back is expected to do with a topic's offsets.
type WayBack string

// The ways back.
const (
	SameOffsets WayBack = "same offsets"
	Translated  WayBack = "translated"
)

// TopicPlan is the plan for a topic.
type TopicPlan struct {
	Topic           string   `json:"topic"`
	Partitions      int      `json:"partitions"`
	Offsets         int64    `json:"offsets"`
	Bytes           int64    `json:"bytes"`
	SettingsLeftOut []string `json:"settings_left_out"`
	Back            WayBack  `json:"back"`
	Notes           []string `json:"notes"`
	Problem         string   `json:"problem"` // why it cannot be copied
}

// GroupPlan is the plan for a group.
type GroupPlan struct {
	Group   string   `json:"group"`
	Active  bool     `json:"active"` // it has members
	Topics  []string `json:"topics"`
	Problem string   `json:"problem"`
}

// Plan changes nothing. price is that of moving a GiB from the source to weir.
func (im *Importer) Plan(ctx context.Context, price float64) (Plan, error) {
	s, err := im.comparedSurvey(ctx)
	if err != nil {
		return Plan{}, err
	}
	plan := Plan{SourceCluster: s.source.ClusterID, Groups: im.planGroups(ctx, s), Notes: []string{}}
	expiring := im.findExpiries(ctx, s, s.problems)
	if err := s.problems.err(); err != nil {
		return Plan{}, err
	}
	all := routes(s.source, s.partitions(func(p *partition) bool { return p.topic.stop == nil }))
	sizes, err := im.Source.Sizes(ctx, all)
	if err != nil {
		plan.Notes = append(plan.Notes, "sizes are estimated from a sample of each topic: "+err.Error())
	}
	transactional, err := im.Source.Transactional(ctx, all)
	if err != nil {
		plan.Notes = append(plan.Notes, "only a sample of each topic was searched for transactions: "+err.Error())
	}
	filter := newSettingFilter(im.Weir)
	for i, found := range inParallel(scansAtOnce, s.topics, func(t *topic) probe { return im.probe(ctx, s, t) }) {
		t := s.topics[i]
		found.transactional = found.transactional || transactional[t.name]
		row := planTopic(t, found, sizes)
		if _, overdue := expiring[t.name]; overdue {
			row.Notes = append(row.Notes, overdueNote)
		}
		if obstacle := expiring.unread(t.name); obstacle != nil {
			row.Notes = append(row.Notes, obstacle.Error())
		}
		_, leftOut, err := filter.split(ctx, t.name, t.settings.Changes(nil))
		if err != nil {
			return Plan{}, err
		}
		row.SettingsLeftOut = append([]string{}, leftOut...)
		plan.Topics = append(plan.Topics, row)
		plan.Bytes += row.Bytes
	}
	plan.TransferCost = price * float64(plan.Bytes) / (1 << 30)
	for _, name := range sortedKeys(s.source.Topics) {
		if im.Topics.has(name) && len(s.topic(name).partitions) == 0 && !s.source.Topics[name].Internal {
			plan.Notes = append(plan.Notes, name+" is left out because its name begins with __; to import it, name it")
		}
	}
	plan.Notes = append(plan.Notes, im.compareBrokers(ctx)...)
	return plan, nil
}

// compareBrokers returns notes on the settings that change for applications at the cut-over.
func (im *Importer) compareBrokers(ctx context.Context) []string {
	kafka, kafkaErr := im.Source.BrokerSettings(ctx)
	weir, weirErr := im.Weir.BrokerSettings(ctx)
	if err := cmp.Or(kafkaErr, weirErr); err != nil {
		return []string{"compare the broker settings yourself, or allow DescribeConfigs on both clusters: " + err.Error()}
	}
	notes := rules.BrokerDifferences(kafka, weir)
	if len(notes) > 0 {
		notes = append(notes, "broker settings are not copied; set those that your applications need with weir config alter")
	}
	return notes
}

// probe is what the oldest and the newest records of a topic's longest partition show.
type probe struct {
	transactional  bool
	bytesPerOffset float64
	err            error
}

func (im *Importer) probe(ctx context.Context, s *survey, t *topic) probe {
	var found probe
	if t.stop != nil || len(t.partitions) == 0 {
		return found
	}
	length := func(p *partition) int64 { return p.source.Stable - p.source.Start }
	p := slices.MaxFunc(t.partitions, func(a, b *partition) int { return cmp.Compare(length(a), length(b)) })
	if length(p) <= 0 {
		return found
	}
	for _, offset := range []int64{p.source.Stable - 1, p.source.Start} {
		at := kafkaio.At{Route: s.source.Route(p.Partition), Offset: offset}
		chunk, err := im.Source.Read(ctx, at, p.source.Stable, sampleBytes)
		if errors.Is(err, batch.ErrMagic) {
			err = errors.New("it has records in the format of Kafka 0.10 or older; let them expire, or use MirrorMaker")
		}
		found.err = cmp.Or(found.err, err)
		found.transactional = found.transactional || chunk.Dropped > 0
		if len(chunk.Data) > 0 {
			found.bytesPerOffset = chunk.Sample().BytesPerOffset
		}
	}
	return found
}

func planTopic(t *topic, found probe, sizes map[kafkaio.Partition]int64) TopicPlan {
	row := TopicPlan{Topic: t.name, Partitions: len(t.partitions), Back: SameOffsets, Notes: []string{}}
	if err := cmp.Or(t.stop, t.mismatch(), found.err); err != nil {
		row.Problem = err.Error()
		return row
	}
	if t.promoted() {
		row.Notes = append(row.Notes, "it was promoted earlier, so nothing more is copied to weir")
	}
	tiered := t.settings.Tiered()
	for _, p := range t.partitions {
		offsets := p.source.Stable - p.source.Start
		size, measured := sizes[p.Partition]
		if !measured || tiered {
			size = max(size, int64(found.bytesPerOffset*float64(offsets)))
		}
		row.Offsets += offsets
		row.Bytes += size
	}
	if tiered {
		row.Notes = append(row.Notes, "its size in tiered storage is estimated from a sample")
	}
	if found.transactional {
		row.Back = Translated
		row.Notes = append(row.Notes, "transactions leave gaps, so on the way back new records get other offsets and "+
			"group offsets are translated")
	}
	if t.settings.Compacted() {
		kept := strings.Replace(t.settings.TombstonesKept().String(), "h0m0s", " h", 1)
		row.Notes = append(row.Notes, "the first pass, and any pause, must end within its delete.retention.ms of "+kept)
	}
	if t.settings.Compacted() && !found.transactional {
		row.Back = Translated
		row.Notes = append(row.Notes,
			"compaction leaves gaps, so on the way back group offsets are translated, unless you promote with --hold")
	}
	if t.settings.AppendTime() {
		row.Notes = append(row.Notes, "it uses LogAppendTime, so on the way back Kafka gives records new timestamps")
	}
	return row
}

func (im *Importer) planGroups(ctx context.Context, s *survey) []GroupPlan {
	plans := []GroupPlan{}
	query := kafkaio.GroupQuery{Group: im.Groups.has, Topic: func(string) bool { return true }}
	for _, g := range im.pairGroups(ctx, query, s.problems) {
		topics := map[string]bool{}
		for id := range g.source.Commits {
			topics[id.Topic] = true
		}
		plan := GroupPlan{Group: g.name, Active: g.source.Active, Topics: append([]string{}, sortedKeys(topics)...)}
		selected := func(name string) bool { return len(s.topic(name).partitions) > 0 }
		others := slices.DeleteFunc(slices.Clone(plan.Topics), selected)
		switch {
		case g.source.Share:
			plan.Problem = "the delivery state of a share group cannot be copied; let it finish its records on Kafka"
		case len(others) == len(plan.Topics):
			continue
		case g.weir.InUse:
			plan.Problem = "it is already in use on weir, so its offsets are not copied"
		case len(others) > 0:
			plan.Problem = "it also reads " + others[0] + ", which is not selected; a group moves with all its topics"
		}
		plans = append(plans, plan)
	}
	return plans
}
