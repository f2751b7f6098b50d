package kafkaio

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

// Commits are a group's offsets.
type Commits map[Partition]rules.Commit

// Group is a group of any protocol.
type Group struct {
	Share   bool // a share group, which has no committed offsets
	Active  bool // it has members
	InUse   bool // weir refuses copied offsets for it, because it has had members or commits there
	Commits Commits
	Err     error // Commits may lack something
}

// GroupQuery selects groups and their offsets.
type GroupQuery struct {
	Group, Topic func(name string) bool
	// Stable makes it an error if an open transaction is about to change a selected offset.
	Stable bool
}

// Groups returns the selected groups by name. With an error it returns those of the brokers that responded.
func (r *Reader) Groups(ctx context.Context, q GroupQuery) (map[string]*Group, error) {
	listing, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	listed, err := r.admin.ListGroups(listing)
	groups := map[string]*Group{}
	var names, stateless []string
	for name, l := range listed {
		if !q.Group(name) {
			continue
		}
		groups[name] = &Group{Share: l.ProtocolType == "share", Active: isActive(l.State), Commits: Commits{}}
		if !groups[name].Share {
			names = append(names, name)
		}
		if l.State == "" { // before Kafka 2.6
			stateless = append(stateless, name)
		}
	}
	for chunk := range slices.Chunk(stateless, NamesPerRequest) {
		described, describeErr := r.admin.DescribeGroups(ctx, chunk...)
		err = cmp.Or(err, describeErr)
		for _, name := range chunk {
			groups[name].Active = isActive(described[name].State)
		}
	}
	for chunk := range slices.Chunk(names, NamesPerRequest) {
		r.fetchCommits(ctx, chunk, q, groups)
	}
	return groups, r.failed("list groups", err)
}

func isActive(state string) bool { return state != "Empty" && state != "Dead" }

func (r *Reader) fetchCommits(ctx context.Context, names []string, q GroupQuery, groups map[string]*Group) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	req := kmsg.NewPtrOffsetFetchRequest()
	req.RequireStable = q.Stable
	for _, name := range names {
		group := kmsg.NewOffsetFetchRequestGroup()
		group.Group = name
		group.UnknownTags.Set(importwire.Tag, []byte{1}) // Kafka ignores it
		req.Groups = append(req.Groups, group)
	}
	var outage error
	answers := map[string]kmsg.OffsetFetchResponseGroup{}
	for _, shard := range r.client.RequestSharded(ctx, req) {
		outage = cmp.Or(outage, shard.Err)
		if resp, ok := shard.Resp.(*kmsg.OffsetFetchResponse); ok {
			for _, answer := range resp.Groups {
				answers[answer.Group] = answer
			}
		}
	}
	for _, name := range names {
		err := cmp.Or(outage, errors.New("the response omits the group"))
		if answer, ok := answers[name]; ok {
			err = groups[name].read(answer, q.Topic)
		}
		groups[name].Err = r.failed("fetch group offsets", err)
	}
}

func (g *Group) read(answer kmsg.OffsetFetchResponseGroup, selected func(string) bool) error {
	if answer.ErrorCode == kerr.GroupIDNotFound.Code { // deleted since it was listed
		return nil
	}
	_, g.InUse = importwire.Field(&answer.UnknownTags)
	err := kerr.ErrorForCode(answer.ErrorCode)
	for _, t := range answer.Topics {
		if !selected(t.Topic) {
			continue
		}
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			if p.ErrorCode == 0 && p.Offset >= 0 {
				g.Commits[Partition{t.Topic, p.Partition}] = rules.Commit{Offset: p.Offset, Metadata: *cmp.Or(p.Metadata, new(""))}
			}
		}
	}
	return err
}

// Commit sets offsets of a group that has no members.
func (w Writer) Commit(ctx context.Context, layout Layout, group string, commits Commits) error {
	return w.commit(ctx, commitRequest(layout, group, commits))
}

// CommitCopy is Commit for weir, which refuses it with kerr.NonEmptyGroup if the group is in use there.
func (w Writer) CommitCopy(ctx context.Context, layout Layout, group string, commits Commits) error {
	req := commitRequest(layout, group, commits)
	importwire.MarkCommit(req)
	return w.commit(ctx, req)
}

func commitRequest(layout Layout, group string, commits Commits) *kmsg.OffsetCommitRequest {
	var routes []Route
	for p := range commits {
		routes = append(routes, layout.Route(p))
	}
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = group
	for _, share := range byTopic(routes) {
		topic := kmsg.OffsetCommitRequestTopic{Topic: share[0].Topic, TopicID: share[0].TopicID}
		for _, route := range share {
			commit := commits[route.Partition]
			topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{
				Partition: route.Index, Offset: commit.Offset, Metadata: &commit.Metadata, LeaderEpoch: -1, Timestamp: -1,
			})
		}
		req.Topics = append(req.Topics, topic)
	}
	return req
}

func (w Writer) commit(ctx context.Context, req *kmsg.OffsetCommitRequest) error {
	resp, err := req.RequestWith(ctx, w.client)
	if err == nil {
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
			}
		}
	}
	return w.failed("commit group offsets", err)
}
