package clientprops

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

func readSASL(f file) (sasl.Mechanism, error) {
	named := f.take("sasl.mechanism", "sasl.mechanisms")
	mechanism, err := named.oneOf("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER")
	if err != nil || !named.present() { // Kafka's default is GSSAPI
		return nil, named.refuse("must be PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER; Kerberos and AWS IAM " +
			"are not supported, so use a listener with one of these or with client certificates")
	}
	module, err := parseJAAS(f.take("sasl.jaas.config"))
	if err != nil {
		return nil, err
	}
	var login sasl.Mechanism
	if mechanism == "OAUTHBEARER" {
		login, err = readOAuth(f, module)
	} else {
		login, err = readPassword(f, module, mechanism)
	}
	if err != nil {
		return nil, err
	}
	module.options.take("serviceName") // only Kerberos reads it, but many files have it
	if rest := slices.Sorted(maps.Keys(module.options)); len(rest) > 0 {
		return nil, module.refuse("the option " + rest[0] + " is not supported with " + mechanism)
	}
	return login, nil
}

func readPassword(f file, module loginModule, mechanism string) (sasl.Mechanism, error) {
	user := either(f.take("sasl.username"), module.options.take("username"))
	password := either(f.take("sasl.password"), module.options.take("password"))
	if user == "" || password == "" {
		return nil, module.refuse(mechanism + ` needs username="…" and password="…" here, or sasl.username and ` +
			"sasl.password")
	}
	if mechanism == "PLAIN" {
		return plain.Auth{User: user, Pass: password}.AsMechanism(), nil
	}
	delegated := strings.EqualFold(module.options.take("tokenauth").value, "true")
	auth := scram.Auth{User: user, Pass: password, IsToken: delegated}
	if mechanism == "SCRAM-SHA-256" {
		return auth.AsSha256Mechanism(), nil
	}
	return auth.AsSha512Mechanism(), nil
}

// either returns the value of a property, or else that of the equivalent option of the login module.
func either(property, option setting) string {
	if property.value != "" {
		return property.value
	}
	return option.value
}

// loginModule is the setting sasl.jaas.config, with the options that nobody has taken yet.
type loginModule struct {
	setting
	options file
}

var (
	jaasModule = regexp.MustCompile(`^([\w.$]+)\s+(?i:required|requisite|sufficient|optional)`)
	jaasOption = regexp.MustCompile(`^\s*([\w.-]+)\s*=\s*(?:"((?:[^"\\]|\\.)*)"|'((?:[^'\\]|\\.)*)'|([\w.$-]+))`)
	// stockModule allows any prefix, because Flink and Spark move Kafka's classes into packages of their own.
	stockModule = regexp.MustCompile(`kafka\.common\.security\.\w+\.(Plain|Scram|OAuthBearer)LoginModule$`)
)

func parseJAAS(s setting) (loginModule, error) {
	const form = `must be of the form MODULE required name="value" …; with straight quotes, on one line or on lines ` +
		`that end with \`
	module := loginModule{setting: s, options: file{}}
	if s.value == "" {
		return module, nil
	}
	head := jaasModule.FindStringSubmatch(s.value)
	if head == nil {
		return module, s.refuse(form)
	}
	if !stockModule.MatchString(head[1]) {
		return module, s.refuse("only Kafka's PlainLoginModule, ScramLoginModule and OAuthBearerLoginModule are supported")
	}
	rest := s.value[len(head[0]):]
	for strings.TrimSpace(rest) != ";" {
		option := jaasOption.FindStringSubmatch(rest)
		if option == nil {
			return module, s.refuse(form)
		}
		value := unescape(option[2] + option[3] + option[4])
		module.options[option[1]] = setting{key: option[1], value: value, line: s.line}
		rest = rest[len(option[0]):]
	}
	return module, nil
}
