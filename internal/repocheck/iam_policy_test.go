package repocheck

import (
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"
)

// awsCalls finds the IAM actions that the source needs: the SDK's requests, and those that its errors ask for.
var awsCalls = []struct {
	dir, service string
	action       *regexp.Regexp
}{
	{"controller/elastic/fleet/awsfleet", "ec2", regexp.MustCompile(`\bec2\.(\w+)Input\b`)},
	{"controller/elastic/fleet/awsfleet", "autoscaling", regexp.MustCompile(`\bas\.(\w+)Input\b`)},
	{"objectstore/s3store", "s3express", regexp.MustCompile(`\bs3express:([A-Z]\w+)`)},
}

// allowedActions returns the actions that the example policy allows on a resource of their own service.
func allowedActions(t *testing.T) map[string]bool {
	text, err := os.ReadFile("docs/examples/iam-policy.json")
	if err != nil {
		t.Fatal(err)
	}
	var policy struct {
		Statement []struct {
			Effect, Resource string
			Action           []string
		}
	}
	if err := json.Unmarshal(text, &policy); err != nil {
		t.Fatal(err)
	}
	allowed := map[string]bool{}
	for _, s := range policy.Statement {
		for _, action := range s.Action {
			service, _, _ := strings.Cut(action, ":")
			if s.Effect == "Allow" && (s.Resource == "*" || strings.HasPrefix(s.Resource, "arn:aws:"+service+":")) {
				allowed[action] = true
			}
		}
	}
	return allowed
}

func TestIAMPolicyAllowsTheFleetVolumesAndDirectoryBuckets(t *testing.T) {
	allowed := allowedActions(t)
	for _, calls := range awsCalls {
		var matches [][]string
		for _, p := range loadTree(t).packages {
			for _, f := range p.files {
				if p.dir == calls.dir && !f.test {
					matches = append(matches, calls.action.FindAllStringSubmatch(string(f.text), -1)...)
				}
			}
		}
		if len(matches) == 0 {
			t.Errorf("found no call of %s in %s; update awsCalls", calls.service, calls.dir)
		}
		for _, match := range matches {
			if !allowed[calls.service+":"+match[1]] {
				t.Errorf("iam-policy.json lacks %s:%s, which %s needs", calls.service, match[1], calls.dir)
			}
		}
	}
}
