package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"os"
	"sync"
)

// attempt identifies a process.
type attempt struct {
	Check, Build string
	Removed      string `json:",omitempty"`
	// Confirms is the guard whose removal the process is repeated for, to rule out a failure with another cause.
	Confirms string `json:",omitempty"`
}

type entry struct {
	attempt
	execution
}

// journal remembers the results of processes across runs of the command, as one line of JSON each.
type journal struct {
	mu      sync.Mutex // guards the fields below
	file    *os.File
	results map[attempt]execution
}

func openJournal(name string) (*journal, error) {
	file, err := os.OpenFile(name, os.O_RDWR|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(file)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	j := &journal{file: file, results: map[attempt]execution{}}
	for line := range bytes.Lines(text) {
		var e entry
		if json.Unmarshal(line, &e) == nil { // the process of a torn line runs again
			j.results[e.attempt] = e.execution
		}
	}
	return j, nil
}

func (j *journal) lookUp(a attempt) (execution, bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	result, found := j.results[a]
	return result, found
}

func (j *journal) record(a attempt, result execution) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.results[a] = result
	return json.NewEncoder(j.file).Encode(entry{a, result})
}

func (j *journal) close() error { return j.file.Close() }
