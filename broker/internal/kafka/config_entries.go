package kafka

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/broker/internal/config/brokerconfig"
	"github.com/weirmq/weir/broker/internal/config/groupconfig"
	"github.com/weirmq/weir/broker/internal/config/topicconfig"
	"github.com/weirmq/weir/controller/clustersettings"
	"github.com/weirmq/weir/controller/metadata"
)

// sourceGroupConfig is Kafka's DYNAMIC_GROUP_CONFIG.
const sourceGroupConfig kmsg.ConfigSource = 8

// configLayer is the value that one source gives a setting, under the name that the setting has there.
type configLayer struct {
	name, value string
	source      kmsg.ConfigSource
}

// configEntry is one setting as DescribeConfigs shows it.
type configEntry struct {
	configLayer               // the effective value
	synonyms    []configLayer // by precedence
	kind        topicconfig.Type
	doc         string
	readOnly    bool
}

// describeSetting describes a setting of a resource whose own overrides have the given source.
func describeSetting(
	s *topicconfig.Setting, source kmsg.ConfigSource, own topicconfig.Overrides, cluster *clustersettings.Effective,
) configEntry {
	e := configEntry{configLayer: configLayer{s.Name, s.Default, kmsg.ConfigSourceDefaultConfig}, kind: s.Type, doc: s.Doc}
	if v, changed := cluster.Changed(s.Synonym); changed {
		e.value = v
	}
	if v, ok := own.Get(s.Name); ok {
		e.value, e.synonyms = v, []configLayer{{s.Name, v, source}}
	}
	if s.Synonym != "" {
		e.synonyms = appendBrokerLayers(e.synonyms, s.Synonym, s.Default, cluster)
	}
	if len(e.synonyms) > 0 {
		e.source = e.synonyms[0].source
	}
	return e
}

// appendBrokerLayers appends the values of a broker setting, highest precedence first: the dynamic default under its
// name and aliases, the flag's value if that is not the default, and builtIn.
func appendBrokerLayers(layers []configLayer, name, builtIn string, cluster *clustersettings.Effective) []configLayer {
	addDynamic := func(name string) {
		if v, ok := cluster.Dynamic.Get(name); ok {
			layers = append(layers, configLayer{name, v, kmsg.ConfigSourceDynamicDefaultBrokerConfig})
		}
	}
	addDynamic(name)
	if id, hasFlag := clustersettings.Find(name); hasFlag {
		for _, a := range clustersettings.Aliases {
			if a.ID == id {
				addDynamic(a.Name)
			}
		}
		if s := clustersettings.Table[id]; cluster.Static[id] != s.Default {
			layers = append(layers, configLayer{name, s.Text(cluster.Static[id]), kmsg.ConfigSourceStaticBrokerConfig})
		}
	}
	return append(layers, configLayer{name, builtIn, kmsg.ConfigSourceDefaultConfig})
}

func topicDefaults(s *Server) *clustersettings.Effective { return s.Topics.Settings() }

// topicConfigEntries lists every setting of a topic.
func topicConfigEntries(topic topicconfig.Overrides, cluster *clustersettings.Effective) []configEntry {
	entries := make([]configEntry, 0, len(topicconfig.Settings))
	for _, s := range topicconfig.Settings {
		if _, set := topic.Get(s.Name); set || !s.Internal() {
			entries = append(entries, describeSetting(&s, kmsg.ConfigSourceDynamicTopicConfig, topic, cluster))
		}
	}
	return entries
}

// groupConfigEntries lists every setting of a group, which need not exist.
func groupConfigEntries(s *Server, group string) (entries []configEntry) {
	var own topicconfig.Overrides
	s.Member.Meta.Read(func(state *metadata.State) { own = state.Entities().Get(groupconfig.Kind, group) })
	cluster := s.Topics.Settings()
	for _, setting := range groupconfig.Settings {
		entries = append(entries, describeSetting(&setting, sourceGroupConfig, own, cluster))
	}
	return entries
}

// brokerConfigEntries lists what clients look for on a broker, which is read-only, and the cluster's settings.
func brokerConfigEntries(s *Server) (entries []configEntry) {
	static := func(name, value string, kind topicconfig.Type, doc string) {
		layer := configLayer{name, value, kmsg.ConfigSourceStaticBrokerConfig}
		entries = append(entries, configEntry{layer, []configLayer{layer}, kind, doc, true})
	}
	static("advertised.listeners", s.advertisedListeners(), topicconfig.String,
		"The address given to clients.")
	static("allow.everyone.if.no.acl.found", strconv.FormatBool(s.access.ACLs.AllowsUnmatched()), topicconfig.Boolean,
		"Whether everyone may use a resource that no ACL matches.")
	static("broker.id", strconv.Itoa(int(s.Member.NodeID)), topicconfig.Int, "This node's id.")
	static("listeners", "PLAINTEXT://"+s.Addr(), topicconfig.String, "The address this broker listens on.")
	static("log.dirs", logDir, topicconfig.List, "The name under which the WAL and the object store are reported.")
	static("node.id", strconv.Itoa(int(s.Member.NodeID)), topicconfig.Int, "This node's id.")
	cluster := s.Topics.Settings()
	for _, setting := range brokerconfig.Settings {
		if _, set := cluster.Dynamic.Get(setting.Name); set || brokerconfig.Listed(setting.Name) {
			entries = append(entries, describeBrokerSetting(setting, cluster))
		}
	}
	return entries
}

// describeBrokerSetting describes a cluster-wide setting. An alias (another name for a setting) gets the synonyms of
// that setting and, unless the alias is set itself, that setting's value.
func describeBrokerSetting(s topicconfig.Setting, cluster *clustersettings.Effective) configEntry {
	s.Synonym = s.Name
	i := slices.IndexFunc(clustersettings.Aliases, func(a clustersettings.Alias) bool { return a.Name == s.Name })
	if i < 0 {
		return describeSetting(&s, kmsg.ConfigSourceUnknown, nil, cluster)
	}
	alias := clustersettings.Aliases[i]
	primary := clustersettings.Table[alias.ID]
	s.Synonym, s.Default = primary.Name, primary.Text(primary.Default)
	e := describeSetting(&s, kmsg.ConfigSourceUnknown, nil, cluster)
	own, _ := cluster.Dynamic.Get(s.Name)
	e.value = cmp.Or(own, alias.Text(cluster.Values[alias.ID]))
	return e
}

// dynamicDefaultEntries lists what clients have set for all brokers, without the other sources.
func dynamicDefaultEntries(cluster *clustersettings.Effective) (entries []configEntry) {
	for _, s := range brokerconfig.Settings {
		value, set := cluster.Dynamic.Get(s.Name)
		if !set {
			continue
		}
		e := describeBrokerSetting(s, cluster)
		e.value = value
		e.synonyms = slices.DeleteFunc(e.synonyms, func(l configLayer) bool {
			return l.source != kmsg.ConfigSourceDynamicDefaultBrokerConfig
		})
		entries = append(entries, e)
	}
	return entries
}

func (e *configEntry) response(synonyms, doc bool) kmsg.DescribeConfigsResponseResourceConfig {
	r := kmsg.NewDescribeConfigsResponseResourceConfig()
	r.Name, r.Value, r.Source = e.name, &e.value, e.source
	r.ReadOnly, r.ConfigType = e.readOnly, kmsg.ConfigType(e.kind)
	if doc {
		r.Documentation = &e.doc
	}
	if synonyms {
		for _, s := range e.synonyms {
			r.ConfigSynonyms = append(r.ConfigSynonyms,
				kmsg.DescribeConfigsResponseResourceConfigConfigSynonym{Name: s.name, Value: &s.value, Source: s.source})
		}
	}
	return r
}
