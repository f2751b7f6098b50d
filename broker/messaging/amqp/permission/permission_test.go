package permission

import (
	"cmp"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/weirmq/weir/broker/internal/access/acl"
)

// target has the queues jobs and *, and the exchange logs.
func target() Target {
	return Target{
		IsQueue:    func(name string) bool { return name == "jobs" || name == "*" },
		IsExchange: func(name string) bool { return name == "logs" },
	}
}

func TestExactTranslations(t *testing.T) {
	for p, want := range map[Permission][]string{
		{"u", "v", "", "^$", ""}: nil,
		{"u", "v", ".*", ".+", "^.*$"}: {
			"create,delete,read,write --topic vhost-v-- --prefixed",
			"create,delete,read,write --topic exchange:vhost-v-- --prefixed",
			"create,delete --topic vhost-v-- --deny",
		},
		{"u", "eu.shop", `^a\.`, `^a\..*`, `^(a\..*)$`}: {
			"create,delete,read,write --topic vhost-eu.shop--a. --prefixed",
			"create,delete,read,write --topic exchange:vhost-eu.shop--a. --prefixed",
		},
		{"u", "v", "", "^logs$", ""}: {"write --topic exchange:vhost-v--logs"},
		{"u", "v", "", `^amq\.default$`, ""}: {
			"write --topic vhost-v-- --prefixed", "write --topic exchange:vhost-v--amq.default",
		},
		{"u", "/", "", "", "^(jobs|logs)$"}: {"read --topic jobs", "read --topic exchange:logs"},
	} {
		translation := Translate(p, target())
		var got []string
		for _, command := range translation.Commands() {
			got = append(got, strings.TrimPrefix(command, "weir acl create --principal User:u --operation "))
		}
		assert.Empty(t, translation.Inexact, p)
		assert.Equal(t, want, got, p)
	}
}

func TestInexactTranslations(t *testing.T) {
	for p, why := range map[Permission]string{
		{"*", "v", "", "", ".*"}:                             "one user",
		{"ANONYMOUS", "v", "", "", ".*"}:                     "one user",
		{"u", "/", ".*", ".*", ".*"}:                         "other virtual hosts",
		{"u", "/", "", "", "^v"}:                             "shares its names",
		{"u", "/", "", "", "^payroll$"}:                      "shares its names",
		{"u", "/", "", "", `^\*$`}:                           "shares its names",
		{"u", "v", "", "", "jobs"}:                           "cannot express",
		{"u", "v", "", "", "^a|b$"}:                          "cannot express",
		{"u", "v", "", "", "^a.b"}:                           "cannot express",
		{"u", "v", "", "", "^a.+"}:                           "cannot express",
		{"u", "v", "", "", "^(?!secret)"}:                    "cannot express",
		{"u", "v", "", "", "^é?$"}:                           "cannot express",
		{"u", "v", "", "", "^" + strings.Repeat("[ab]", 99)}: "cannot express",
		{"u", "v", "", "", "^a%b$"}:                          "RocketMQ",
		{"u", "v", "", "^b", "^b"}:                           "not publish",
		{"u", "v", "", `^amq\.default$`, "^a"}:               "bind only some",
		{"u", "v", ".*", ".*", "^$"}:                         "dead-letter",
		{"u", "v", ".*", "", ""}:                             "purge",
		{"u", "v", ".*", ".*", "^a"}:                         "dead-letter",
	} {
		assert.Contains(t, Translate(p, target()).Inexact, why, p)
	}
}

// An exact translation must decide as the regular expression does, and allow nothing outside its virtual host.
func TestACLsAgreeWithThePattern(t *testing.T) {
	pieces := []string{"a", "b", `\.`, ".", ".*", ".+", "^", "^", "$", "|", "|^", "(a|ab)", "b?", "[ab]", "(^a|b$)", "a*"}
	names := []string{"a", "b", "."}
	for i := 0; len(names[i]) < 4; i++ {
		names = append(names, names[i]+"a", names[i]+"b", names[i]+".")
	}
	rapid.Check(t, func(t *rapid.T) {
		pattern := rapid.SampledFrom([]string{"^", ""}).Draw(t, "anchor") +
			strings.Join(rapid.SliceOfN(rapid.SampledFrom(pieces), 0, 5).Draw(t, "pieces"), "")
		translation := Translate(Permission{User: "u", VHost: "v", Read: pattern}, target())
		authorizer := acl.New(translation.ACLs, false)
		mayRead := func(name string) bool {
			return authorizer.Allowed(acl.Client{Principal: "User:u"}, acl.Topic, name).Has(acl.Read)
		}
		oracle := regexp.MustCompile(cmp.Or(pattern, "^$"))
		for _, name := range names {
			require.False(t, mayRead(name) || mayRead("vhost-v2--"+name))
			if allowed := mayRead("vhost-v--" + name); allowed || translation.Inexact == "" {
				require.Equal(t, oracle.MatchString(name), allowed, "%q on %q", pattern, name)
			}
		}
	})
}

func FuzzPattern(f *testing.F) {
	f.Add(`^(amq\.gen.*|a[0-9])$`, "a1")
	f.Fuzz(func(t *testing.T, pattern, name string) {
		set, exact := parsePattern(pattern)
		if exact && name != "" && !strings.Contains(name, "\n") {
			require.Equal(t, regexp.MustCompile(cmp.Or(pattern, "^$")).MatchString(name), set.covers(selector{text: name}))
		}
	})
}

func TestUserCommandsKeepANameText(t *testing.T) {
	for user, want := range map[string]string{
		"app":         "cat ./app.password | weir user set app",
		"o'neil $(x)": `cat './o%27neil%20$%28x%29.password' | weir user set 'o'\''neil $(x)'`,
		"--help":      "cat ./--help.password | weir user set -- --help",
		"../a":        "cat './..%2Fa.password' | weir user set ../a",
	} {
		assert.Equal(t, []string{want}, UserCommands(user, ""))
	}
}
