package copier

import (
	"encoding/json"
	"fmt"

	"github.com/weirmq/weir/cmd/weir/internal/migrate/copier/rules"
)

// note is what the copier stores in importwire.Topic.Note. See docs/internals/format/import-note.md.
type note struct {
	// TombstoneMillis is the delete.retention.ms that a compacted source had at Topic.CaughtUp. Raising the setting
	// later does not save the tombstones that Kafka has already given a deadline.
	TombstoneMillis *int64 `json:"tombstoneMs,omitempty"`

	// Producer is set once weir import back has begun.
	Producer *rules.Producer `json:"producer,omitempty"`
	// Anchors has the offsets on weir and on Kafka of each partition's last stored rules.Anchor.
	Anchors [][2]int64 `json:"anchors,omitempty"`
}

func decodeNote(text string) (note, error) {
	var n note
	if text == "" {
		return n, nil
	}
	if err := json.Unmarshal([]byte(text), &n); err != nil {
		return n, fmt.Errorf("read the stored progress: %w; use the release of weir that began the import", err)
	}
	return n, nil
}

func (n note) encode() *string {
	text, _ := json.Marshal(n) // it has only integers
	return new(string(text))
}
