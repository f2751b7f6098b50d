package copier

import (
	"cmp"
	"context"
	"errors"

	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/kafkaio"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

var errDeletedMeanwhile = errors.New("weir deleted records while they were being compared with Kafka's; try again")

// logPair reads one partition from both clusters.
type logPair struct {
	source, weir           *kafkaio.Reader
	sourceRoute, weirRoute kafkaio.Route
	p                      *partition
}

func (im *Importer) logs(s *survey, p *partition) logPair {
	return logPair{
		source: im.Source, sourceRoute: s.source.Route(p.Partition),
		weir: im.Weir.Reader, weirRoute: s.weir.Route(p.Partition), p: p,
	}
}

func (l logPair) scanSource(ctx context.Context, from, until int64) *kafkaio.Scanner {
	return l.source.Scan(ctx, kafkaio.At{Route: l.sourceRoute, Offset: from}, until)
}

func (l logPair) scanWeir(ctx context.Context, from, until int64) *kafkaio.Scanner {
	return l.weir.Scan(ctx, kafkaio.At{Route: l.weirRoute, Offset: from}, until)
}

func (l logPair) sourceBounds(ctx context.Context) (rules.Bounds, error) {
	now := l.source.Bounds(ctx, []kafkaio.Route{l.sourceRoute})[l.p.Partition]
	return now.Value, now.Err
}

// locate returns the anchor at Kafka's end, after checking that everything from an earlier anchor on came from weir.
// consumed returns rules.Realignment.Consumed. With rules.Foreign, the result has the offset of the stray write.
func (l logPair) locate(
	ctx context.Context, from rules.Anchor, translate bool, consumed func() (int64, error),
) (rules.Anchor, error) {
	p := l.p
	if at, err := l.findTransaction(ctx); err != nil {
		return at, err
	}
	uncountable := p.weir.Start > from.Weir && p.source.End > from.Kafka
	if uncountable { // a stray write must not pass for one of the deleted records
		if at, err := l.findOtherProducer(ctx, from.Kafka); err != nil {
			return at, err
		}
	}
	var err error
	if uncountable && (translate || from.Translated()) {
		from, err = l.realign(ctx, from, consumed)
	} else {
		from, err = from.SkipDeleted(p.Index, p.weir.Start, p.source.End, translate)
	}
	if err != nil {
		return from, err
	}
	return l.replay(ctx, from)
}

// replay compares the records from an anchor to Kafka's end.
func (l logPair) replay(ctx context.Context, from rules.Anchor) (rules.Anchor, error) {
	p := l.p
	if from.Kafka == p.source.End {
		return from, nil
	}
	weir := l.scanWeir(ctx, from.Weir, p.weir.Stable)
	kafka := l.scanSource(ctx, from.Kafka, p.source.End)
	at, verdict := rules.Replay{
		Partition: p.Index, From: from, KafkaEnd: p.source.End, Weir: weir, Kafka: kafka,
		Compacted: p.topic.settings.Compacted(),
	}.Resume()
	return at, cmp.Or(incomplete(weir), kafka.Err(), verdict)
}

// incomplete returns why a scan of weir has left out records.
func incomplete(weir *kafkaio.Scanner) error {
	if weir.Start() > 0 {
		return errDeletedMeanwhile
	}
	return weir.Err()
}

func (l logPair) realign(ctx context.Context, from rules.Anchor, consumed func() (int64, error)) (rules.Anchor, error) {
	floor, err := consumed()
	if err != nil {
		return from, err
	}
	p := l.p
	weir := l.scanWeir(ctx, p.weir.Start, p.weir.Stable)
	kafka := l.scanSource(ctx, from.Kafka, p.source.End)
	at, verdict := rules.Realignment{
		Partition: p.Index, From: from, WeirStart: p.weir.Start, KafkaEnd: p.source.End, Consumed: floor,
		Weir: weir, Kafka: kafka, AppendTime: p.topic.settings.AppendTime(),
	}.Anchor()
	return at, cmp.Or(incomplete(weir), kafka.Err(), verdict)
}

// findOtherProducer fails if Kafka has a record from an offset on that Back did not write.
func (l logPair) findOtherProducer(ctx context.Context, from int64) (rules.Anchor, error) {
	kafka := l.scanSource(ctx, from, l.p.source.End)
	if offset, found := l.p.topic.note.Producer.FirstForeign(kafka); found {
		return rules.Anchor{Kafka: offset}, rules.Foreign(l.p.Index, offset)
	}
	return rules.Anchor{}, kafka.Err()
}

// findTransaction fails if a transaction is open on Kafka, since Back writes none. A survey reads the stable offset
// before the end, so the two also differ if a run of Back wrote in between. Only a second look tells which it was.
func (l logPair) findTransaction(ctx context.Context) (rules.Anchor, error) {
	if l.p.source.Stable >= l.p.source.End {
		return rules.Anchor{}, nil
	}
	now, err := l.sourceBounds(ctx)
	if err == nil && now.Stable < l.p.source.End {
		return rules.Anchor{Kafka: now.Stable}, rules.Foreign(l.p.Index, now.Stable)
	}
	return rules.Anchor{}, err
}
