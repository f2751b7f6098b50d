package workload

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirmq/weir/internal/host"
)

// library is the software as which a client of a cluster introduces itself. Brokers choose their failover hints by it,
// so the checkers see what each hint does to records. The zero library sends no ApiVersions, and gets no hint.
type library struct{ name, version string }

var (
	javaLibrary       = library{"apache-kafka-java", "4.1.0"}
	librdkafkaLibrary = library{"librdkafka", "2.11.1"}
	aliasedLibrary    = library{"librdkafka-weir-aliases", librdkafkaLibrary.version}
	libraries         = []library{{}, librdkafkaLibrary, {"kgo", "v1.22.2"}}
)

const (
	codeRebootstrap = 129
	// metadataWithError is the first version of Metadata that can have codeRebootstrap.
	metadataWithError = 13
)

// libraryOf returns the library of a client. Only transactional producers are Java's, because the others would also
// have to raise their epoch as Java does when a partition has forgotten them.
// In every other seed, the clients of librdkafka ask for broker aliases, except for producers without idempotence.
func libraryOf(k *Client, seed uint64) library {
	switch k.Role {
	case RoleTransactor, RoleTransformer:
		return javaLibrary
	case RoleProducer, RoleExactly, RoleReader, RoleCommittedReader:
		l := libraries[int(k.ID)%len(libraries)]
		if l == librdkafkaLibrary && k.Role != RoleProducer && seed%2 == 1 {
			return aliasedLibrary
		}
		return l
	default:
		return library{}
	}
}

// introduce names the client's library on the connection that was just dialled.
func (c *wireClient) introduce(sc *host.Scope) error {
	if c.guide == nil || c.library == (library{}) {
		return nil
	}
	req := kmsg.NewPtrApiVersionsRequest()
	req.SetVersion(3)
	req.ClientSoftwareName = c.library.name
	req.ClientSoftwareVersion = c.library.version
	if err := c.write(req); err != nil {
		return err
	}
	_, err := c.receive(sc, req)
	return err
}

// heedRebootstrap closes all connections if a response says so.
func (c *wireClient) heedRebootstrap(resp kmsg.Response) {
	if r, ok := resp.(*kmsg.MetadataResponse); ok && r.ErrorCode == codeRebootstrap {
		c.drop()
	}
}
