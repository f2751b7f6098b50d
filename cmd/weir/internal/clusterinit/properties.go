package clusterinit

import (
	"fmt"
	"path/filepath"
	"strings"
)

const (
	javaHeader       = "# For Java clients, and Kafka's tools: --command-config " + javaFile + "\n"
	librdkafkaHeader = "# For consumers and tools built on librdkafka: kcat -F " + librdkafkaFile + "\n" +
		"# Give producers " + producerFile + " instead.\n"
	producerHeader = "# For producers built on librdkafka: kcat -P -F " + producerFile + "\n" +
		"# Give consumers and tools " + librdkafkaFile + " instead.\n"
	adminAdvice = "# Give an application its own user and files instead: see weir user add.\n"
)

// kafkaClient is the content of one user's .properties files. Its user and password need no escaping.
type kafkaClient struct {
	brokers, user, password            string
	javaMechanism, librdkafkaMechanism string
	tls                                bool
	ca                                 []byte            // PEM, also in ca.crt; empty for the system's CAs
	advice                             string            // comments under each header
	settings                           map[string]string // the last lines of each file
}

// addFiles adds the .properties files to dir, which is absolute.
func (k *kafkaClient) addFiles(t *tree, dir string) {
	t.secret(dir, javaFile, []byte(javaHeader+k.javaLogin()+k.settings[javaFile]))
	t.secret(dir, librdkafkaFile, []byte(librdkafkaHeader+k.librdkafkaLogin(dir)+k.settings[librdkafkaFile]))
	t.secret(dir, producerFile, []byte(producerHeader+k.librdkafkaLogin(dir)+k.settings[producerFile]))
}

func (k *kafkaClient) listener() string {
	protocol := "SASL_PLAINTEXT"
	if k.tls {
		protocol = "SASL_SSL"
	}
	return fmt.Sprintf("%sbootstrap.servers=%s\nsecurity.protocol=%s\n", k.advice, k.brokers, protocol)
}

func (k *kafkaClient) javaLogin() string {
	module := "scram.ScramLoginModule"
	if k.javaMechanism == "PLAIN" {
		module = "plain.PlainLoginModule"
	}
	text := k.listener() + fmt.Sprintf("sasl.mechanism=%s\n"+
		"sasl.jaas.config=org.apache.kafka.common.security.%s required username=%q password=%q;\n",
		k.javaMechanism, module, k.user, k.password)
	if len(k.ca) == 0 {
		return text
	}
	ca := strings.ReplaceAll(strings.TrimSpace(string(k.ca)), "\n", " \\\n  ")
	return text + "ssl.truststore.type=PEM\nssl.truststore.certificates=" + ca + "\n"
}

func (k *kafkaClient) librdkafkaLogin(dir string) string {
	text := k.listener()
	if k.librdkafkaMechanism != k.javaMechanism {
		text += "# From librdkafka 2.6.1, " + k.javaMechanism + " works too.\n"
	}
	text += fmt.Sprintf("sasl.mechanism=%s\nsasl.username=%s\nsasl.password=%s\n",
		k.librdkafkaMechanism, k.user, k.password)
	if len(k.ca) == 0 {
		return text
	}
	return text + "# Change this path if you move the directory.\nssl.ca.location=" + filepath.Join(dir, "ca.crt") + "\n"
}
