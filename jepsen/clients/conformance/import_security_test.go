//go:build integration && kafka

package conformance

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

const clientProperties = `# The file that Kafka's own tools take.
bootstrap.servers=%s
security.protocol=SASL_SSL
sasl.mechanism=%s
sasl.jaas.config=org.apache.kafka.common.security.%s required \
    username="copier" \
    password="%s";
ssl.truststore.location=%s
ssl.truststore.password=` + sourcePassword + `
client.dns.lookup=use_all_dns_ips
session.timeout.ms=45000
acks=all
`

// The copier logs in as a user who can only read and describe.
func TestImportWithTLSAndSASL(t *testing.T) {
	t.Parallel()
	m := startMigration(t)
	topic := transactionalTopic(m)
	group := m.prefix + "readers"
	m.kafka.commit(group, topic, 4)
	createReadOnlyUser(m)
	use := func(mechanism, module, password, truststore string) string {
		file := tempFile(t, clientProperties, sharedSource.secure, mechanism, module, password, truststore)
		m.sourceFlags = []string{"--source-config", file}
		return file
	}
	pkcs12 := newTruststore(t, sharedSource.keystore(), "PKCS12")
	file := use("SCRAM-SHA-512", "scram.ScramLoginModule", sourcePassword, pkcs12)
	requireMatch(t, outputOf(t, java(t, "org.apache.kafka.tools.TopicCommand", "--list",
		"--bootstrap-server", sharedSource.secure, "--command-config", file)), topic)
	m.succeeds("plan")
	m.succeeds("run", "--once")
	m.requireCopy(topic)

	use("SCRAM-SHA-512", "scram.ScramLoginModule", "wrong", pkcs12)
	m.refuses("(?i)authentication", "run", "--once")
	stranger := filepath.Join(t.TempDir(), "stranger")
	keytool(t, "-genkeypair", "-keystore", stranger, "-keyalg", "EC", "-dname", "CN=stranger")
	use("PLAIN", "plain.PlainLoginModule", sourcePassword, newTruststore(t, stranger, "PKCS12"))
	m.refuses("certificate", "run", "--once")

	use("PLAIN", "plain.PlainLoginModule", sourcePassword, newTruststore(t, sharedSource.keystore(), "JKS"))
	m.kafka.write(topic, 3)
	m.cutOver()
	m.requireCopy(topic)
	requireEqual(t, "the group's offset", m.weir.committed(group, topic).At, 4)
}

// newTruststore returns a file that trusts the certificate in a key store.
func newTruststore(t *testing.T, keystore, format string) string {
	certificate := filepath.Join(t.TempDir(), "kafka.crt")
	truststore := filepath.Join(t.TempDir(), "client.truststore.jks") // the usual name, whatever the format
	keytool(t, "-exportcert", "-keystore", keystore, "-file", certificate)
	keytool(t, "-importcert", "-noprompt", "-keystore", truststore, "-storetype", format, "-file", certificate)
	return truststore
}

func createReadOnlyUser(m *migration) {
	users, err := m.kafka.admin.AlterUserSCRAMs(m.kafka.ctx, nil, []kadm.UpsertSCRAM{
		{User: "copier", Mechanism: kadm.ScramSha512, Iterations: 4096, Password: sourcePassword},
	})
	check(m.t, cmp.Or(err, users.Error()))
	m.kafka.grant("User:copier", kadm.NewACLs().Topics(m.prefix).Operations(kadm.OpRead, kadm.OpDescribeConfigs))
	m.kafka.grant("User:copier", kadm.NewACLs().Groups(m.prefix).Operations(kadm.OpDescribe))
}

// grant allows a principal some operations on the resources that have a prefix.
func (s *side) grant(principal string, acls *kadm.ACLBuilder) {
	created, err := s.admin.CreateACLs(s.ctx, acls.Allow(principal).ResourcePatternType(kadm.ACLPatternPrefixed))
	check(s.t, err)
	for _, acl := range created {
		check(s.t, acl.Err)
	}
}

func TestImportCopiesACLsAndQuotasOnRequest(t *testing.T) {
	t.Parallel()
	m := startMigration(t, "--acls", "--acl-super-users", "User:ANONYMOUS")
	user := m.prefix + "application"
	m.kafka.grant("User:"+user, kadm.NewACLs().Topics(m.prefix).Groups(m.prefix).Operations(kadm.OpRead))
	altered, err := m.kafka.admin.AlterClientQuotas(m.kafka.ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &user}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: 1e6}},
	}})
	check(t, err)
	check(t, altered[0].Err)
	waitFor(t, "Kafka's two ACLs and its quota", func() bool { return len(m.kafka.rulesOf(user)) == 3 })
	copiedTopic(m)
	requireLines(t, "the rules that were copied unasked", m.weir.rulesOf(user), nil)
	m.succeeds("run", "--once", "--acls", "--quotas")
	requireLines(t, "the user's rules", m.weir.rulesOf(user), m.kafka.rulesOf(user))
}

// rulesOf lists a user's ACLs and quotas.
func (s *side) rulesOf(user string) (rules []string) {
	acls, err := s.admin.DescribeACLs(s.ctx, kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).
		Allow("User:"+user).AllowHosts().Operations(kadm.OpAny))
	check(s.t, err)
	check(s.t, acls[0].Err)
	for _, acl := range acls[0].Described {
		rules = append(rules, fmt.Sprint(acl))
	}
	quotas, err := s.admin.DescribeClientQuotas(s.ctx, true,
		[]kadm.DescribeClientQuotaComponent{{Type: "user", MatchName: &user}})
	check(s.t, err)
	for _, quota := range quotas {
		rules = append(rules, fmt.Sprint(quota.Values))
	}
	slices.Sort(rules)
	return rules
}
