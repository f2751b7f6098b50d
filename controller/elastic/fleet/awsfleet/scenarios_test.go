package awsfleet

import (
	"github.com/weirmq/weir/controller/elastic/fleet/ebsspec"
	"github.com/weirmq/weir/internal/host"
)

// description is one response of DescribeVolumes. The zero value lists no volume.
type description struct {
	state, holder, attachment          string
	zone                               string // default: testZone
	blank                              bool   // without the formatted tag
	multiAttach, ephemeral, duplicated bool
}

func at(holder, attachment string) description {
	return description{state: "in-use", holder: holder, attachment: attachment}
}

var (
	invisible    = description{}
	creating     = description{state: "creating"}
	available    = description{state: "available"}
	failed       = description{state: "error"}
	attachedHere = at(here, "attached")
	blankHere    = description{state: "in-use", holder: here, attachment: "attached", blank: true}
	elsewhere    = at("i-old", "attached")
	otherZone    = description{state: "in-use", holder: "i-old", attachment: "attached", zone: "us-east-1b"}
)

const testDevice = "/dev/test-nvme1n1"

// scenario is the behaviour of EC2 and the machine during one volume call. EBS and volumes-ebs.sh both run each one.
type scenario struct {
	name, verb string
	spec       ebsspec.VolumeSpec // default: gp3
	responses  []description      // the last one repeats
	errors     map[string]string  // action to the error code of its first request
	created    string             // state in the response of CreateVolume; default: creating
	force      bool               // the graceful period of a detach is over
	mounted    string             // device on the mount point
	noDevice   bool
	exits      map[string]int // command to exit status

	want      outcome
	says      string   // part of the error
	calls     []string // requests and commands that change something; unchecked if the deadline passes
	found     bool     // by Delete
	deadlined bool     // the call waits until its deadline
}

type outcome string

const (
	done     outcome = ""
	retry    outcome = "retry"
	terminal outcome = "terminal"
)

const walBytes = 1 << 30

func withError(action, code string) map[string]string { return map[string]string{action: code} }

var createScenarios = []scenario{
	{name: "survives stale descriptions", responses: []description{invisible, invisible, creating, available},
		calls: []string{"CreateVolume gp3 2 " + testUUID, "CreateVolume gp3 2 " + testUUID}},
	{name: "exists", responses: []description{attachedHere}},
	{name: "io2 has IOPS and its minimum size", spec: ebsspec.VolumeSpec{Type: "io2", IOPS: 1000},
		responses: []description{invisible, available}, calls: []string{"CreateVolume io2 4 1000 " + testUUID}},
	{name: "io1 grows for its IOPS", spec: ebsspec.VolumeSpec{Type: "io1", IOPS: 1001},
		responses: []description{invisible, available}, calls: []string{"CreateVolume io1 21 1001 " + testUUID}},
	{name: "gp3 has throughput", spec: ebsspec.VolumeSpec{Type: "gp3", IOPS: 4000, Throughput: 1000},
		responses: []description{invisible, available}, calls: []string{"CreateVolume gp3 8 4000 1000 " + testUUID}},
	{name: "gp3a may have fewer IOPS", spec: ebsspec.VolumeSpec{Type: "gp3a", IOPS: 1000, Throughput: 250},
		responses: []description{invisible, available}, calls: []string{"CreateVolume gp3a 2 1000 250 " + testUUID}},
	{name: "gp3a grows for its IOPS", spec: ebsspec.VolumeSpec{Type: "gp3a", IOPS: 4000},
		responses: []description{invisible, available}, calls: []string{"CreateVolume gp3a 8 4000 " + testUUID}},
	{name: "io2a has IOPS and its minimum size", spec: ebsspec.VolumeSpec{Type: "io2a", IOPS: 1000},
		responses: []description{invisible, available}, calls: []string{"CreateVolume io2a 4 1000 " + testUUID}},
	{name: "settings changed since the first request", responses: []description{invisible, available},
		errors: withError("CreateVolume", "IdempotentParameterMismatch"), calls: []string{"CreateVolume gp3 2 " + testUUID}},
	{name: "throttled", responses: []description{available}, errors: withError("DescribeVolumes", "RequestLimitExceeded")},
	{name: "server error", responses: []description{available}, errors: withError("DescribeVolumes", "InternalError")},
	{name: "unauthorized", responses: []description{invisible}, errors: withError("CreateVolume", "UnauthorizedOperation"),
		want: terminal, says: "UnauthorizedOperation", calls: []string{"CreateVolume gp3 2 " + testUUID}},
	{name: "state error", responses: []description{failed}, want: terminal, says: "state error"},
	{name: "deleted for lack of a key", responses: []description{invisible}, created: "deleted",
		want: terminal, says: "encryption key", calls: []string{"CreateVolume gp3 2 " + testUUID}},
	{name: "deleted after the first request", responses: []description{invisible},
		errors: withError("CreateVolume", "IdempotentParameterMismatch"),
		want:   terminal, says: "encryption key", calls: []string{"CreateVolume gp3 2 " + testUUID}},
	{name: "duplicate tags", responses: []description{{state: "available", duplicated: true}},
		want: terminal, says: "have the tag"},
	{name: "never ready", responses: []description{creating}, want: retry, deadlined: true},
}

var attachScenarios = []scenario{
	{name: "formats a new volume", responses: []description{available, at(here, "attaching"), blankHere},
		exits: map[string]int{"blkid": 2}, calls: []string{"AttachVolume " + here, "mkfs.xfs", "CreateTags", "mount"}},
	{name: "keeps an untagged file system", responses: []description{blankHere}, calls: []string{"CreateTags", "mount"}},
	{name: "never formats a corrupt volume", responses: []description{attachedHere},
		exits: map[string]int{"blkid": 2, "mount": 32}, want: retry, calls: []string{"mount"}},
	{name: "ambiguous signatures", responses: []description{blankHere}, exits: map[string]int{"blkid": 8},
		want: terminal, says: "blkid"},
	{name: "already mounted", responses: []description{attachedHere}, mounted: testDevice},
	{name: "dead mount", responses: []description{attachedHere}, mounted: testDevice, exits: map[string]int{"dd": 1},
		calls: []string{"umount", "mount"}},
	{name: "mount of a former device", responses: []description{attachedHere}, mounted: "/dev/test-nvme7n1",
		calls: []string{"umount", "mount"}},
	{name: "clears DeleteOnTermination",
		responses: []description{{state: "in-use", holder: here, attachment: "attached", ephemeral: true}, attachedHere},
		calls:     []string{"ModifyInstanceAttribute " + here + " false", "mount"}},
	{name: "device name taken", responses: []description{available, available, attachedHere},
		errors: withError("AttachVolume", "InvalidParameterValue"),
		calls:  []string{"AttachVolume " + here, "AttachVolume " + here, "mount"}},
	{name: "not visible yet", responses: []description{invisible}, want: retry, says: "not visible yet"},
	{name: "held by another instance", responses: []description{elsewhere}, want: retry, says: "attached at i-old"},
	{name: "stale available", responses: []description{available, elsewhere},
		errors: withError("AttachVolume", "VolumeInUse"), want: retry, calls: []string{"AttachVolume " + here}},
	{name: "stale attached", responses: []description{attachedHere}, noDevice: true, want: retry, deadlined: true},
	{name: "unauthorized", responses: []description{available}, errors: withError("AttachVolume", "UnauthorizedOperation"),
		want: terminal, says: "UnauthorizedOperation", calls: []string{"AttachVolume " + here}},
	{name: "other zone", responses: []description{otherZone}, want: terminal, says: "start a broker in us-east-1b"},
	{name: "state error", responses: []description{failed}, want: terminal, says: "state error"},
	{name: "Multi-Attach", responses: []description{{state: "available", multiAttach: true}},
		want: terminal, says: "Multi-Attach"},
}

var detachScenarios = []scenario{
	{name: "waits for confirmation", responses: []description{elsewhere, at("i-old", "detaching"), available},
		calls: []string{"DetachVolume i-old false"}},
	{name: "unmounts first", responses: []description{attachedHere, available}, mounted: testDevice,
		calls: []string{"umount", "DetachVolume " + here + " false"}},
	{name: "mount in use", responses: []description{attachedHere}, mounted: testDevice,
		exits: map[string]int{"umount": 32}, want: retry, calls: []string{"umount"}},
	{name: "forces once", responses: []description{at("i-old", "busy"), at("i-old", "busy"), available}, force: true,
		calls: []string{"DetachVolume i-old true"}},
	{name: "repeats a refused force", responses: []description{at("i-old", "attaching"), elsewhere, available},
		force: true, errors: withError("DetachVolume", "IncorrectState"),
		calls: []string{"DetachVolume i-old true", "DetachVolume i-old true"}},
	{name: "spares the next holder", responses: []description{elsewhere, at("i-new", "attached")},
		want: retry, says: "moved from i-old to i-new", calls: []string{"DetachVolume i-old false"}},
	{name: "busy for ever", responses: []description{at("i-old", "busy")}, want: retry, deadlined: true},
	{name: "an empty response confirms nothing", responses: []description{elsewhere, invisible},
		want: retry, calls: []string{"DetachVolume i-old false"}},
	{name: "other zone", responses: []description{otherZone}, want: terminal, says: "start a broker in us-east-1b"},
	{name: "unauthorized", responses: []description{elsewhere}, errors: withError("DetachVolume", "UnauthorizedOperation"),
		want: terminal, says: "UnauthorizedOperation", calls: []string{"DetachVolume i-old false"}},
	{name: "may not describe", responses: []description{available},
		errors: withError("DescribeVolumes", "UnauthorizedOperation"), want: terminal, says: "UnauthorizedOperation"},
}

var deleteScenarios = []scenario{
	{name: "missing", responses: []description{invisible}},
	{name: "one stale response", responses: []description{invisible, available}, found: true,
		calls: []string{"DeleteVolume"}},
	{name: "state error", responses: []description{failed}, found: true, calls: []string{"DeleteVolume"}},
	{name: "attached in another zone", responses: []description{otherZone, available}, found: true,
		calls: []string{"DetachVolume i-old false", "DeleteVolume"}},
	{name: "deleted meanwhile", responses: []description{available, invisible}, found: true,
		errors: withError("DeleteVolume", "InvalidVolume.NotFound"), calls: []string{"DeleteVolume"}},
	{name: "unauthorized", responses: []description{available}, errors: withError("DeleteVolume", "UnauthorizedOperation"),
		found: true, want: terminal, says: "UnauthorizedOperation", calls: []string{"DeleteVolume"}},
}

func scenarios() []scenario {
	var all []scenario
	for verb, list := range map[string][]scenario{
		"create": createScenarios, "attach": attachScenarios, "detach": detachScenarios, "delete": deleteScenarios,
	} {
		for _, s := range list {
			s.name, s.verb = verb+"/"+s.name, verb
			if s.spec.Type == "" {
				s.spec.Type = "gp3"
			}
			if s.created == "" {
				s.created = "creating"
			}
			all = append(all, s)
		}
	}
	return all
}

// run makes the scenario's call and returns what Delete found.
func (s scenario) run(sc *host.Scope, volumes host.Volumes) (bool, error) {
	switch s.verb {
	case "create":
		return false, volumes.Create(sc, testUse, walBytes)
	case "attach":
		return false, volumes.Attach(sc, testUse)
	case "detach":
		return false, volumes.Detach(sc, testUse)
	}
	return volumes.Delete(sc, testUse)
}
