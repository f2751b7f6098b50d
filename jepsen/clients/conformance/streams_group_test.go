//go:build integration && kafka

package conformance

import "github.com/twmb/franz-go/pkg/kmsg"

type (
	streamsRequest = kmsg.StreamsGroupHeartbeatRequest
	subtopology    = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
)

// streamsApp is a streams group whose topology has one subtopology.
type streamsApp struct {
	r            *run
	group, topic string
}

// newStreamsApp configures a group that assigns its tasks at once.
func newStreamsApp(r *run, name, topic string) streamsApp {
	app := streamsApp{r, r.prefix + name, topic}
	for _, setting := range []string{"streams.initial.rebalance.delay.ms", "streams.assignment.interval.ms"} {
		r.ask("setup", alterConfig(groupResource(app.group), change(opSet, setting, new("0"))))
	}
	return app
}

// heartbeat reports the active tasks that are given.
func (a streamsApp) heartbeat(member string, epoch int32, tasks ...int32) *streamsRequest {
	none := []kmsg.TaskIDs{}
	req := &streamsRequest{Group: a.group, MemberID: member, MemberEpoch: epoch, RebalanceTimeoutMillis: -1,
		ActiveTasks: none, StandbyTasks: none, WarmupTasks: none}
	if len(tasks) > 0 {
		req.ActiveTasks = []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: tasks}}
	}
	if epoch == 0 {
		req.RebalanceTimeoutMillis, req.ProcessID = 60_000, new("process-"+member)
		req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{
			Epoch: 1, Subtopologies: []subtopology{{SubtopologyID: "0", SourceTopics: []string{a.topic}}},
		}
	}
	return req
}

func (a streamsApp) commit(name, member string, epoch, partition int32) {
	req := commit(a.group, a.topic, partition, 1)
	req.MemberID, req.Generation = member, epoch
	a.r.ask(name, req)
}

func streamsHeartbeatCases(r *run) {
	app := newStreamsApp(r, "app", r.topic("in", 2))
	r.ask("unknown group", app.heartbeat("a", 1))
	r.ask("join", app.heartbeat("a", 0))
	r.ask("stable", app.heartbeat("a", 2, 0, 1))
	invalidStreamsHeartbeats(app)
	app.commit("current epoch", "a", 2, 0)
	r.ask("second member", app.heartbeat("b", 0))
	revoked := r.ask("revocation", app.heartbeat("a", 2, 0, 1)).(*kmsg.StreamsGroupHeartbeatResponse)
	kept := revoked.ActiveTasks[0].Partitions[0]
	r.ask("list", &kmsg.ListGroupsRequest{TypesFilter: []string{"streams"}, StatesFilter: []string{"reconciling"}})
	r.ask("release", app.heartbeat("a", 2, kept))
	r.ask("handover", app.heartbeat("b", 3))
	app.commit("earlier epoch, kept task", "a", 2, kept)
	app.commit("earlier epoch, released task", "a", 2, 1-kept)
	app.commit("future epoch", "a", 9, kept)
	app.commit("no member", "", -1, kept)
	r.ask("earlier epoch with a released task", app.heartbeat("a", 2, 0, 1))
	r.ask("classic join", joinGroup(app.group, ""))
	r.ask("delete with members", &kmsg.DeleteGroupsRequest{Groups: []string{app.group}})
	shutdown := app.heartbeat("a", -1)
	shutdown.ShutdownApplication = true
	r.ask("leave and shut down", shutdown)
	r.ask("told to shut down", app.heartbeat("b", 3, 1-kept))
	r.ask("leave", app.heartbeat("b", -1))
	r.ask("leave again", app.heartbeat("b", -1))
	r.ask("delete", &kmsg.DeleteGroupsRequest{Groups: []string{app.group}})
}

// invalidStreamsHeartbeats change nothing. Member a has epoch 2.
func invalidStreamsHeartbeats(app streamsApp) {
	classic, _ := stableGroup(app.r, "classic")
	first := func(req *streamsRequest) *subtopology { return &req.Topology.Subtopologies[0] }
	for name, edit := range map[string]func(*streamsRequest){
		"empty group":          func(req *streamsRequest) { req.Group = "" },
		"empty member":         func(req *streamsRequest) { req.MemberID = "" },
		"no rebalance timeout": func(req *streamsRequest) { req.RebalanceTimeoutMillis = -1 },
		"no standby list":      func(req *streamsRequest) { req.StandbyTasks = nil },
		"no topology":          func(req *streamsRequest) { req.Topology = nil },
		"late topology":        func(req *streamsRequest) { req.MemberID, req.MemberEpoch = "a", 2 },
		"newer topology":       func(req *streamsRequest) { req.Topology.Epoch++ },
		"changed topology":     func(req *streamsRequest) { first(req).SubtopologyID = "1" },
		"pattern":              func(req *streamsRequest) { first(req).SourceTopicRegex = []string{".*"} },
		"internal source":      func(req *streamsRequest) { first(req).SourceTopics = []string{"__consumer_offsets"} },
		"invalid topic name":   func(req *streamsRequest) { first(req).SourceTopics = []string{"a b"} },
		"classic group":        func(req *streamsRequest) { req.Group = classic },
		"sized changelog": func(req *streamsRequest) {
			first(req).StateChangelogTopics = []kmsg.TopicInfo{{Topic: "log", NumPartitions: 2}}
		},
	} {
		req := app.heartbeat("c", 0)
		edit(req)
		app.r.ask(name, req)
	}
	app.r.ask("unknown member", app.heartbeat("c", 2))
	app.r.ask("future epoch", app.heartbeat("a", 9))
	app.r.ask("unknown task", app.heartbeat("a", 2, 7))
	app.r.ask("static leave without an instance", app.heartbeat("a", -2))
}

func streamsDescribeCases(r *run) {
	app, waiting := newStreamsApp(r, "app", r.topic("in", 2)), newStreamsApp(r, "waiting", r.prefix+"missing")
	join := app.heartbeat("a", 0)
	join.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "app", Port: 8080}
	join.Topology.Subtopologies[0].StateChangelogTopics = []kmsg.TopicInfo{{Topic: r.topic("log", 2)}}
	r.ask("join with an endpoint", join)
	again := app.heartbeat("a", 2, 0, 1)
	again.EndpointInformationEpoch = 99
	r.ask("stale endpoints", again)
	r.ask("missing source", waiting.heartbeat("a", 0))
	classic, _ := stableGroup(r, "classic")
	for _, details := range []bool{false, true} {
		r.ask("describe", &kmsg.StreamsGroupDescribeRequest{
			Groups:                      []string{app.group, waiting.group, classic, "missing", ""},
			IncludeAuthorizedOperations: details, IncludeTopologyDescription: details,
		})
	}
	r.ask("leave", app.heartbeat("a", -1))
	r.ask("leave", waiting.heartbeat("a", -1))
	r.ask("empty", &kmsg.StreamsGroupDescribeRequest{Groups: []string{app.group}})
	r.ask("delete", &kmsg.DeleteGroupsRequest{Groups: []string{app.group, waiting.group}})
}
