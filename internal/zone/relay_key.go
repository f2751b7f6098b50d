package zone

import (
	"fmt"
	"strconv"
	"strings"
)

// RelayPrefix begins the key of every relay object. Nothing durable depends on such an object.
const RelayPrefix = "relay/"

// RelayKey returns the key of a broker epoch's relay object.
func RelayKey(cluster string, epoch int64, sequence uint64) string {
	return fmt.Sprintf("%s%s/%d/%d", RelayPrefix, cluster, epoch, sequence)
}

// RelayEpoch returns the broker epoch that wrote a key, if that is a relay object of the cluster.
func RelayEpoch(cluster, key string) (epoch int64, ok bool) {
	rest, found := strings.CutPrefix(key, RelayPrefix+cluster+"/")
	if !found {
		return 0, false
	}
	first, second, _ := strings.Cut(rest, "/")
	epoch, epochErr := strconv.ParseInt(first, 10, 64)
	_, sequenceErr := strconv.ParseUint(second, 10, 64)
	return epoch, epochErr == nil && sequenceErr == nil
}
