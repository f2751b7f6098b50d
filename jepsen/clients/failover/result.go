package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"time"
)

const resultFile = "result.json"

// result is what one run has measured.
type result struct {
	Plan      plan
	Ready     time.Duration // from the event until the new leaders served
	Disturbed bool          // a survivor lost partitions too, as happens on a machine that is too busy
	Rows      []row
}

type row struct {
	Client     client
	Resumed    bool // records flowed again, and both groups committed and read to the end
	Blocked    bool // the producer had not taken its whole burst when the new leaders were ready
	Partitions [places]findings
}

func (r *result) save() error {
	text, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(r.Plan.Dir, resultFile), text, 0o644)
}

func loadResult(dir string) (*result, error) {
	text, err := os.ReadFile(filepath.Join(dir, resultFile))
	if err != nil {
		return nil, err
	}
	r := &result{}
	return r, json.Unmarshal(text, r)
}
