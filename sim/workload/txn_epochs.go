package workload

import "fmt"

const oracleEpoch = "online:ProducerEpoch"

type producerEpoch struct {
	id    int64
	epoch int16
}

// grantedEpochs holds the highest epoch that a response has granted to each transactional id. No run exhausts an epoch
// or lets an id expire, so a coordinator that changes the producer id or repeats an epoch has lost a grant.
type grantedEpochs map[string]*producerEpoch

// add records a grant. earlier is the id's entry from before the request, since concurrent responses have no order.
func (g grantedEpochs) add(name string, earlier *producerEpoch, p producerEpoch) error {
	if earlier != nil && (p.id != earlier.id || p.epoch <= earlier.epoch) {
		return fmt.Errorf("transactional id %s was granted producer id %d at epoch %d after producer id %d at epoch %d",
			name, p.id, p.epoch, earlier.id, earlier.epoch)
	}
	if highest := g[name]; highest == nil || p.epoch > highest.epoch {
		g[name] = &p
	}
	return nil
}
