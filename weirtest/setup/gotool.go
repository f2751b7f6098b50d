package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
)

// module is what the go command says of one.
type module struct {
	Path, Version, Dir string
	Main               bool
	Replace            *module
}

// source names the code that a build uses for a module.
func (m module) source() string {
	switch {
	case m.Replace == nil:
		return m.Version
	case m.Replace.Version == "":
		return m.Replace.Dir
	case m.Replace.Path == m.Path:
		return m.Replace.Version
	}
	return m.Replace.Path + "@" + m.Replace.Version
}

// modFile is a go.mod.
type modFile struct {
	Module  module
	Replace []struct{ Old, New module }
}

// goIn runs the go command in a module. A workspace around that would select other versions than production's.
func goIn(dir string, args ...string) ([]byte, error) {
	cmd := exec.Command("go", args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "GOWORK=off")
	var complaint bytes.Buffer
	cmd.Stderr = &complaint
	output, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s %s, in %s: %w\n%s", args[0], args[1], dir, err, strings.TrimSpace(complaint.String()))
	}
	return output, nil
}

func readModFile(dir string) (file modFile, _ error) {
	output, err := goIn(dir, "mod", "edit", "-json", "go.mod")
	if err != nil {
		return file, err
	}
	return file, json.Unmarshal(output, &file)
}

func decodeAll[T any](output []byte) (list []T, _ error) {
	for decoder := json.NewDecoder(bytes.NewReader(output)); ; {
		var next T
		err := decoder.Decode(&next)
		if errors.Is(err, io.EOF) {
			return list, nil
		}
		if err != nil {
			return nil, err
		}
		list = append(list, next)
	}
}

// modulesOf returns by their paths the modules, other than the main one, from which some packages are built. The
// arguments are those of go list.
func modulesOf(dir string, args ...string) (map[string]module, error) {
	output, err := goIn(dir, append([]string{"list", "-deps", "-json=Module"}, args...)...)
	if err != nil {
		return nil, err
	}
	packages, err := decodeAll[struct{ Module *module }](output)
	modules := map[string]module{}
	for _, p := range packages {
		if p.Module != nil && !p.Module.Main {
			modules[p.Module.Path] = *p.Module
		}
	}
	return modules, err
}
