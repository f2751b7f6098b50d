package importer

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/weirmq/weir/broker/importwire"
	"github.com/weirmq/weir/broker/internal/access"
	"github.com/weirmq/weir/broker/internal/access/acl"
	"github.com/weirmq/weir/broker/internal/admin"
	"github.com/weirmq/weir/broker/manage"
	"github.com/weirmq/weir/controller/metadata"
	"github.com/weirmq/weir/controller/metadata/metadatapb"
	"github.com/weirmq/weir/internal/host"
)

// create tries every topic of the request, and returns the first error.
func (c *call) create(sc *host.Scope) ([]topic, error) {
	errs := make([]error, len(c.Topics))
	admin.Each(sc, c.s.h, len(errs), func(i int) string { return admin.NameKey(c.Topics[i].Name) }, func(i int) {
		errs[i] = c.ensureTopic(sc, c.Topics[i])
	})
	if err := cmp.Or(errs...); err != nil {
		return nil, err
	}
	return c.read()
}

func (c *call) ensureTopic(sc *host.Scope, want importwire.Change) error {
	if max(len(want.Source.ClusterID), len(want.Source.TopicID)) > importwire.TextBytesMax {
		return manage.Errorf(manage.Invalid, "a source id of topic %s exceeds %d bytes", want.Name, importwire.TextBytesMax)
	}
	if c.s.topics.Live(want.Name) == nil {
		err := c.createTopic(sc, want)
		if err != nil && !errors.Is(err, admin.ErrTopicExists) {
			return fmt.Errorf("create topic %s: %w", want.Name, err)
		}
	}
	if complete, err := c.hasPartitions(want); complete || err != nil {
		return err
	}
	growth := admin.Growth{Topic: want.Name, Count: int32(len(want.Starts)), Starts: want.Starts}
	failure := c.client.Admin().AddPartitions(sc, growth, false)
	if complete, err := c.hasPartitions(want); complete || err != nil { // another copier may have come first
		return err
	}
	return failure
}

// hasPartitions reports whether a topic has all partitions of its source. It fails if the topic cannot get them.
func (c *call) hasPartitions(want importwire.Change) (_ bool, err error) {
	var t topic
	c.s.member.Meta.Read(func(s *metadata.State) { t, err = readTopic(s, want.Name) })
	switch {
	case err != nil:
		return false, err
	case t.source() != want.Source:
		return false, conflict("topic %s is a copy of topic id %q in cluster %q, not of %q in %q",
			t.name, t.source().TopicID, t.source().ClusterID, want.Source.TopicID, want.Source.ClusterID)
	case len(want.Starts) <= len(t.state.GetStarts()):
		return true, nil
	case t.phase() != importwire.Copying:
		return false, conflict("topic %s is %s, so it cannot follow its source's new partitions", t.name, t.phase())
	}
	return false, nil
}

func (c *call) createTopic(sc *host.Scope, want importwire.Change) error {
	if !c.client.Permissions().May(acl.Create, acl.Cluster, acl.ClusterName) {
		if err := c.client.Authorize(auditName, acl.Create, acl.Topic, want.Name); err != nil {
			return err
		}
	}
	if _, reserved := c.s.topics.Reserved(want.Name); reserved {
		return manage.Errorf(manage.Invalid, "an internal topic cannot be imported")
	}
	spec := &admin.TopicSpec{Name: want.Name, Partitions: int32(len(want.Starts)), AwaitDeletion: true}
	spec.Import = &metadatapb.Import{
		Version: 1, Phase: metadata.ImportCopying, Starts: want.Starts,
		SourceCluster: want.Source.ClusterID, SourceTopic: want.Source.TopicID,
	}
	if err := setProgress(spec.Import, want, len(want.Starts)); err != nil {
		return err
	}
	for _, key := range slices.Sorted(maps.Keys(want.Configs)) {
		spec.Configs = append(spec.Configs, metadata.Config{Key: key, Value: want.Configs[key]})
	}
	_, err := c.client.Admin().CreateTopic(sc, spec)
	detail := fmt.Sprintf("topic id %s in cluster %s", want.Source.TopicID, want.Source.ClusterID)
	c.client.LogChange(access.Change{Action: "BeginImport", Name: want.Name, Detail: detail}, err)
	return err
}
