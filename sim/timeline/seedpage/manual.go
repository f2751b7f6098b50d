package seedpage

import (
	_ "embed" // the passages of the manual
	"encoding/json"
	"fmt"
	"sync"
)

//go:embed manual.json
var manualJSON []byte

// passages are what a page can quote.
type passages struct {
	Faults     map[string]string    `json:"faults"`     // by code, from docs/reference/fault-plan.md
	Promises   map[string]string    `json:"promises"`   // by name, from docs/guarantees.md
	Rules      map[int]protocolRule `json:"rules"`      // by number, from docs/internals/protocol.md
	Invariants map[string]string    `json:"invariants"` // by name, from package invariant
}

type protocolRule struct {
	Title string `json:"title"`
	Text  string `json:"text"` // its first paragraph
}

var manual = sync.OnceValue(func() (p passages) {
	if err := json.Unmarshal(manualJSON, &p); err != nil {
		panic(fmt.Sprintf("seedpage: manual.json is malformed; write it again with go test -update: %v", err))
	}
	return p
})

// FaultMeaning says what the fault with a code such as "D7.sync-error" does.
func FaultMeaning(code string) string { return manual().Faults[code] }
