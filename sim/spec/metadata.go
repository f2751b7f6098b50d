package spec

// Metadata is how far any node has seen the cluster's metadata, which is one sequence of commands. A node applies only
// committed commands, and may act on each at once. The zero value has seen none.
type Metadata struct{ applied frontier }

// Apply notes that some node has applied the commands up to an index. Call it in the order of time.
func (m *Metadata) Apply(at Time, index int64) { m.applied.raise(told{at: at, number: index}) }

// Read judges a linearizable read, which has seen the commands up to an index. Those include all that any node had
// applied before the read began. Brokers rely on such reads before they say that a topic does not exist, or that they
// still own a partition.
func (m *Metadata) Read(began Time, index int64) *Violation {
	if known := m.applied.before(began); index < known.number {
		return violation(FreshMetadata, "a read has seen the metadata up to index %d, although a node had applied index "+
			"%d before it began", index, known.number)
	}
	return nil
}
