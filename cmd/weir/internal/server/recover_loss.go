package server

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/weirmq/weir/broker/node"
	"github.com/weirmq/weir/controller/health"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/internal/host"
)

// recoverRequest asks to list the losses or, with Accept, to accept some.
type recoverRequest struct {
	Accept      string `json:"accept"`
	Operator    string `json:"operator"`
	WithoutCopy bool   `json:"withoutCopy"`
	JSON        bool   `json:"json"`
}

// recoverSite says whether a recovery works on a cluster, or on a running or a stopped standalone server.
type recoverSite int

const (
	inCluster recoverSite = iota
	runningServer
	stoppedServer
)

// recovery carries out a recoverRequest.
type recovery struct {
	recoverRequest
	h        host.Host
	operator node.Operator
	out      io.Writer
	where    recoverSite

	unrecorded  []metadata.Loss  // losses that a standalone server found but could not record
	inspection  *node.Inspection // the check of a stopped server's objects; otherwise nil
	uninspected error            // why a stopped server's objects could not be checked, and what to do
}

func (r *recovery) run(sc *host.Scope) error {
	if r.Accept == "" {
		return r.show(sc)
	}
	chosen, err := parseLossTarget(r.Accept)
	if err == nil {
		err = r.accept(sc, chosen)
	}
	if err != nil {
		return fmt.Errorf("--accept-loss %s: %w", r.Accept, err)
	}
	return nil
}

func (r *recovery) show(sc *host.Scope) error {
	unreadable := r.operator.UnreadableWALs(sc)
	holes, waiting := r.operator.Look()
	lost := append(r.operator.Lost(), r.operator.Describe(r.unrecorded)...)
	var zonal []listedZonalStore
	r.operator.Meta.Read(func(s *metadata.State) { zonal = zonalStoresOf(s, waiting) })
	if r.JSON {
		return printRecoverJSON(r.out, struct {
			Offline []node.Offline `json:"offline"`
			Waiting []node.Waiting `json:"waiting"`
			Lost    []node.Lost    `json:"lost"`
			Caveat  string         `json:"caveat,omitempty"`

			Unreadable []node.UnreadableWAL `json:"unreadableWals,omitempty"`
			Zonal      []listedZonalStore   `json:"zonalStores,omitempty"`
		}{
			emptyIfNil(holes), emptyIfNil(waiting), emptyIfNil(lost), r.caveat(), unreadable, zonal,
		})
	}
	printUnreadableWALs(r.out, unreadable)
	err := errors.Join(printWALLosses(r.out, holes, waiting), printZonalStores(r.out, zonal),
		printLostObjects(r.out, lost))
	switch {
	case len(holes)+len(waiting)+len(lost)+len(unreadable) > 0:
	case r.where == stoppedServer:
		_, _ = fmt.Fprintln(r.out,
			"no known data loss; a lost end of the WAL, or a missing WAL object, is detected at the next start or by weir fsck")
	default:
		_, _ = fmt.Fprintln(r.out, "no data loss and no pending recovery")
	}
	if caveat := r.caveat(); caveat != "" {
		_, _ = fmt.Fprintln(r.out, caveat)
	}
	return err
}

// caveat says why lost objects may be absent from the list, or cannot be accepted.
func (r *recovery) caveat() string {
	var level metadata.Level
	r.operator.Meta.Read(func(s *metadata.State) { level = s.Level() })
	switch {
	case r.uninspected != nil:
		return "objects were not checked: " + r.uninspected.Error()
	case level >= metadata.LevelRecovery && r.inspection != nil && r.inspection.Partial:
		return "only a part of the objects was read; weir fsck reads them all, and so does --accept-loss if it finds " +
			"no loss otherwise"
	case level >= metadata.LevelRecovery:
		return ""
	case r.where == inCluster:
		return fmt.Sprintf("at feature level %d only weir cluster status shows lost objects; to list and accept them, "+
			"run weir cluster upgrade, which rules out a rollback", level)
	}
	return fmt.Sprintf("at feature level %d the loss of an object cannot be accepted; the server raises the level when "+
		"it starts without --max-feature-level, which rules out a rollback", level)
}

func printUnreadableWALs(out io.Writer, list []node.UnreadableWAL) {
	for _, w := range list {
		if w.Damaged {
			_, _ = fmt.Fprintf(out, "WAL %s is corrupt %s\nstart the server, which recovers the rest of it, and then run "+
				"this command again\n", w.WAL, w.Why)
			continue
		}
		_, _ = fmt.Fprintf(out, "WAL %s cannot be read: %s\ncheck that its volume is mounted; only if it is lost for "+
			"good, run this command again with --abandon-wal %[1]s\n", w.WAL, w.Why)
	}
}

func printWALLosses(out io.Writer, holes []node.Offline, waiting []node.Waiting) error {
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	if len(waiting) > 0 {
		_, _ = fmt.Fprintln(w, "WAL\tBROKER\tRECOVERER\tOPEN PARTITIONS\tRANGES TO UPLOAD\tVOLUME")
		for _, x := range waiting {
			who := strconv.Itoa(int(x.Recoverer))
			switch {
			case x.Lost:
				who = "abandoned"
			case x.Recoverer < 0:
				who = "unassigned"
			}
			_, _ = fmt.Fprintf(w, "%s\t%d\t%s\t%d\t%d\t%s\n", x.WAL, x.Broker, who, x.Open, x.Owed, x.Volume)
		}
	}
	if len(holes) > 0 {
		_, _ = fmt.Fprintln(w, "OFFLINE\tLOST FROM\tTO\tCOPY\tREASON")
		for _, x := range holes {
			to, copied := "?", "none yet"
			if x.To >= 0 {
				to = strconv.FormatInt(x.To, 10)
			}
			if x.Quarantine != "" {
				copied = x.Quarantine
			}
			if x.Damaged {
				x.Why += "; the partition is not offline: " + stillWritable
			}
			_, _ = fmt.Fprintf(w, "%s/%d\t%d\t%s\t%s\t%s\n", x.Topic, x.Partition, x.From, to, copied, x.Why)
		}
	}
	return w.Flush()
}

func printLostObjects(out io.Writer, lost []node.Lost) error {
	if len(lost) == 0 {
		return nil
	}
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	_, _ = fmt.Fprintln(w, "DAMAGED\tLOST\tOBJECT\tREASON")
	for _, group := range groupLost(lost, func(x node.Lost) string { return partitionName(x) + " " + x.Key }) {
		x, why := group[0], "corrupt"
		if x.Missing {
			why = "missing"
		}
		if x.Manifest {
			why += " manifest"
		}
		if x.Deleted {
			why += "; the topic is deleted, and weir topic delete --purge ends the loss"
		}
		if x.Accepting != "" {
			why += "; " + x.Accepting + " has asked to accept the loss"
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", partitionName(x), describeLost(group), x.Key, why)
	}
	_, _ = fmt.Fprintln(w,
		"put each object back under its key, or give up what it held with --accept-loss TOPIC[/PARTITION]")
	return w.Flush()
}

func partitionName(x node.Lost) string { return fmt.Sprintf("%s/%d", x.Topic, x.Partition) }

// groupLost groups the entries for which key returns the same string. The groups are ordered by topic and partition.
func groupLost(lost []node.Lost, key func(node.Lost) string) (groups [][]node.Lost) {
	lost = slices.Clone(lost)
	slices.SortStableFunc(lost, func(a, b node.Lost) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	places := map[string]int{}
	for _, x := range lost {
		if i, seen := places[key(x)]; seen {
			groups[i] = append(groups[i], x)
		} else {
			places[key(x)] = len(groups)
			groups = append(groups, []node.Lost{x})
		}
	}
	return groups
}

func describeLost(lost []node.Lost) string {
	var spans []health.Span
	for _, x := range lost {
		spans = append(spans, health.Span{From: x.From, To: x.To})
	}
	return health.DescribeSpans(spans)
}

// lossTarget is the value of --accept-loss. Its topic may be "*", and its partition is negative for all.
type lossTarget struct {
	topic     string
	partition int32
}

func parseLossTarget(text string) (lossTarget, error) {
	topic, number, one := strings.Cut(text, "/")
	if !one {
		return lossTarget{topic, -1}, nil
	}
	n, err := strconv.ParseUint(number, 10, 31)
	if err != nil {
		return lossTarget{}, fmt.Errorf("expected TOPIC or TOPIC/PARTITION: %w", err)
	}
	return lossTarget{topic, int32(n)}, nil
}

func (t lossTarget) includes(topic string, partition int32) bool {
	return (t.topic == "*" || t.topic == topic) && (t.partition < 0 || t.partition == partition)
}

func (r *recovery) accept(sc *host.Scope, chosen lossTarget) error {
	var holed []lossTarget
	holes, _ := r.operator.Look()
	for _, x := range holes {
		if chosen.includes(x.Topic, x.Partition) {
			holed = append(holed, lossTarget{x.Topic, x.Partition})
		}
	}
	lost := slices.DeleteFunc(r.operator.Lost(), func(x node.Lost) bool { return !chosen.includes(x.Topic, x.Partition) })
	if len(holed)+len(lost) > 0 {
		partitions, holesErr := r.acceptHoles(sc, slices.Compact(holed))
		objects, objectsErr := r.acceptObjects(sc, lost)
		return errors.Join(holesErr, objectsErr, acceptedLosses{partitions, objects}.print(r.out, r.JSON))
	}
	if r.inspection != nil && r.inspection.Partial { // weir fsck may have found a loss among the unread objects
		err := r.inspection.Complete(sc)
		if err != nil {
			return fmt.Errorf("read all objects: %w", err)
		}
		return r.accept(sc, chosen)
	}
	err := errors.New("no partition of that topic is offline because of data loss, or has a lost object")
	if chosen.partition >= 0 {
		err = fmt.Errorf("%w: topic %s partition %d", node.ErrNothingLost, chosen.topic, chosen.partition)
	}
	if caveat := r.caveat(); caveat != "" {
		return fmt.Errorf("%w; %s", err, caveat)
	}
	return err
}

func (r *recovery) acceptHoles(sc *host.Scope, partitions []lossTarget) (accepted []acceptedPartition, _ error) {
	if len(partitions) > 0 && r.where == runningServer {
		return nil, errors.New("records were lost with a WAL: stop the server, then run this command again")
	}
	r.operator.WithoutCopy = r.WithoutCopy
	var failed []error
	for _, p := range partitions {
		next, err := r.operator.Accept(sc, p.topic, p.partition, r.Operator)
		if err != nil {
			failed = append(failed, err)
			continue
		}
		accepted = append(accepted, acceptedPartition{p.topic, p.partition, next})
	}
	return accepted, errors.Join(failed...)
}

func (r *recovery) acceptObjects(sc *host.Scope, lost []node.Lost) (accepted []node.Lost, _ error) {
	if len(lost) == 0 {
		return nil, nil
	}
	if err := r.operator.RequestAcceptance(sc, lost, r.Operator); err != nil {
		return nil, err
	}
	outcome, err := r.awaitOutcome(sc, lost)
	return outcome.Accepted, errors.Join(err,
		notAccepted(outcome.Repaired, "nothing was given up, because the object is readable again or no longer needed"),
		notAccepted(outcome.Changed, "more is lost than was listed; run weir recover to see what, and accept it again"),
		notAccepted(outcome.Pending, "the request is recorded; a running broker carries it out, unless it finds the "+
			"object back"))
}

// lostState tells the operator, by topic, what follows when a partition has lost a part of its state. The entry "" is
// for all other topics.
var lostState = map[string]string{
	"": "a producer's retry may be stored twice, and transactions that were open at the loss are aborted",
	"__consumer_offsets": "its groups return to earlier commits, or follow auto.offset.reset if none is left; " +
		"members join again",
	"__transaction_state": "its open transactions are aborted, and its transactional producers must initialize again",
	"__mqtt_sessions":     "its MQTT sessions return to an earlier state or end, and their wills are dropped",
	"__share_group_state": "its share groups may get records again, or follow share.auto.offset.reset if no state is " +
		"left; its queues may deliver accepted and leased messages again",
}

const outcomePoll = 100 * time.Millisecond

func (r *recovery) awaitOutcome(sc *host.Scope, lost []node.Lost) (node.Outcome, error) {
	var err error
	if r.inspection != nil {
		err = r.inspection.Confirm(sc)
	}
	for {
		outcome := r.operator.Outcome(lost)
		if len(outcome.Pending) == 0 || r.where == stoppedServer || r.h.Sleep(sc, outcomePoll) != nil {
			return outcome, err
		}
	}
}

func notAccepted(lost []node.Lost, why string) error {
	if len(lost) == 0 {
		return nil
	}
	what := fmt.Sprintf("%s in object %s", partitionName(lost[0]), lost[0].Key)
	if more := len(groupLost(lost, func(x node.Lost) string { return partitionName(x) + x.Key })) - 1; more > 0 {
		what += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Errorf("%s: %s", what, why)
}
