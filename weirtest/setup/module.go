package main

import (
	"cmp"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
)

const (
	weirModule      = "github.com/weirmq/weir"
	weirtestPackage = weirModule + "/weirtest"
	setupPackage    = weirtestPackage + "/setup"
	// Of franz-go, the simulator uses only the names of error codes, which old releases have too. Its wire types are
	// another module.
	franzModule = "github.com/twmb/franz-go"

	testDirectory = "simtest"
	starterFile   = "simulation_test.go"
	versionsFile  = "versions_test.go"
	serviceLink   = "service.mod" // see versionsFile
	// unversioned stands for the version of a module that a directory replaces.
	unversioned = "v0.0.0"
)

var (
	//go:embed simulation_test.go.txt
	starterTest []byte
	//go:embed versions_test.go.txt
	versionsTest []byte
)

// testModule is the module of a service's tests.
type testModule struct {
	dir, serviceDir string
	service         modFile
	production      map[string]module // what the service is built from
}

func newTestModule(serviceDir string) (*testModule, error) {
	serviceDir, err := filepath.Abs(serviceDir)
	if err != nil {
		return nil, err
	}
	if _, err := os.Stat(filepath.Join(serviceDir, "go.mod")); err != nil {
		return nil, fmt.Errorf("%w; name the directory that has the service's go.mod", err)
	}
	m := &testModule{dir: filepath.Join(serviceDir, testDirectory), serviceDir: serviceDir}
	m.service, err = readModFile(serviceDir)
	if err != nil {
		return nil, err
	}
	if m.service.Module.Path == weirModule {
		return nil, errors.New(`that is weir's own module; go -C changes the directory, so give a full path such as "$PWD"`)
	}
	m.production, err = modulesOf(serviceDir, "-mod=readonly", "./...")
	return m, err
}

// write creates the module, or brings it up to date.
func (m *testModule) write() error {
	weir, err := findWeir()
	if err != nil {
		return err
	}
	if err := m.createFiles(); err != nil {
		return err
	}
	edits, err := m.requirements(weir)
	if err != nil {
		return err
	}
	if err := m.edit(edits); err != nil {
		return err
	}
	_, raised, err := m.differences()
	if err != nil || len(raised) == 0 {
		return err
	}
	var pins []string
	for _, c := range raised {
		pins = append(pins, fmt.Sprintf("-replace=%s=%[1]s@%s", c.path, m.production[c.path].Version))
	}
	return m.edit(pins)
}

// findWeir returns the weir that this command was built from.
func findWeir() (weir module, _ error) {
	output, err := goIn(".", "list", "-m", "-json", weirModule)
	if err == nil {
		return weir, json.Unmarshal(output, &weir)
	}
	if info, hasInfo := debug.ReadBuildInfo(); hasInfo && info.Main.Sum != "" { // go run with a version
		return module{Path: weirModule, Version: info.Main.Version}, nil
	}
	return weir, fmt.Errorf("run this command in a clone of weir, or in the test module: %w", err)
}

func (m *testModule) createFiles() error {
	// A path below the service's lets the tests import its internal packages.
	path := m.service.Module.Path + "/" + testDirectory
	if entries, _ := os.ReadDir(m.dir); len(entries) > 0 {
		if existing, err := readModFile(m.dir); err != nil || existing.Module.Path != path {
			return fmt.Errorf("%s exists, and is not the module %s; move it away", m.dir, path)
		}
		return nil
	}
	if err := os.MkdirAll(m.dir, 0o755); err != nil {
		return err
	}
	files := map[string][]byte{starterFile: starterTest, versionsFile: versionsTest}
	for name, text := range files {
		if err := os.WriteFile(filepath.Join(m.dir, name), text, 0o644); err != nil {
			return err
		}
	}
	if err := os.Symlink("../go.mod", filepath.Join(m.dir, serviceLink)); err != nil {
		return err
	}
	if _, err := goIn(m.dir, "mod", "init", path); err != nil {
		return err
	}
	return m.leaveWorkspace()
}

// leaveWorkspace gives the module a workspace of its own if it lies in another. As a member of that, it would raise the
// service's versions after all.
func (m *testModule) leaveWorkspace() error {
	for dir := m.serviceDir; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.work")); !errors.Is(err, fs.ErrNotExist) {
			_, err := goIn(m.dir, "work", "init", ".")
			return err
		}
	}
	return nil
}

// requirements returns the flags of go mod edit that require the service and weir, and drop the earlier pins.
func (m *testModule) requirements(weir module) (edits []string, _ error) {
	existing, err := readModFile(m.dir)
	if err != nil {
		return nil, err
	}
	for _, r := range existing.Replace {
		if r.Old.Path == r.New.Path && r.Old.Version == "" {
			edits = append(edits, "-dropreplace="+r.Old.Path)
		}
	}
	service := m.service.Module.Path
	edits = append(edits, "-require="+service+"@"+placeholderVersion(service), "-replace="+service+"=../",
		"-require="+weirModule+"@"+cmp.Or(weir.Version, unversioned))
	if weir.Main || weir.Replace != nil {
		edits = append(edits, "-replace="+weirModule+"="+m.relative(weir.Dir))
	}
	// Go obeys the replacements of the main module alone.
	for _, r := range m.service.Replace {
		replacement := r.New.Path + "@" + r.New.Version
		if r.New.Version == "" && !filepath.IsAbs(r.New.Path) {
			replacement = m.relative(filepath.Join(m.serviceDir, r.New.Path))
		}
		edits = append(edits, "-replace="+r.Old.Path+"="+strings.TrimSuffix(replacement, "@"))
	}
	return edits, nil
}

// placeholderVersion agrees with the major version that a module's path may end in.
func placeholderVersion(path string) string {
	var major int
	if _, err := fmt.Sscanf(path[strings.LastIndexByte(path, '/')+1:]+"$", "v%d$", &major); err == nil && major > 1 {
		return fmt.Sprintf("v%d.0.0", major)
	}
	return unversioned
}

// relative returns a directory as go.mod names it.
func (m *testModule) relative(dir string) string {
	path, err := filepath.Rel(m.dir, dir)
	if err != nil {
		return dir
	}
	return filepath.ToSlash(path) + "/"
}

// edit changes go.mod, and completes it and go.sum for whatever a test is likely to import. go mod tidy would leave out
// what no test imports yet.
func (m *testModule) edit(flags []string) error {
	if _, err := goIn(m.dir, append([]string{"mod", "edit"}, flags...)...); err != nil {
		return err
	}
	packages, err := goIn(m.serviceDir, "list", "-mod=readonly", "./...")
	if err != nil {
		return err
	}
	args := []string{"-mod=mod", weirtestPackage, setupPackage, "github.com/stretchr/testify/require"}
	modules, err := modulesOf(m.dir, append(args, strings.Fields(string(packages))...)...)
	if err != nil {
		return err
	}
	requirements := []string{"mod", "edit"}
	for _, required := range modules {
		requirements = append(requirements, "-require="+required.Path+"@"+required.Version)
	}
	if _, err := goIn(m.dir, requirements...); err != nil {
		return err
	}
	_, err = modulesOf(m.dir, "-mod=mod", "-test", "./...")
	return err
}

// change is a module of which the tests have other code than the service.
type change struct{ path, inService, inTests string }

// differences returns the changes that the simulator needs, and those that it does not.
func (m *testModule) differences() (needed, stray []change, _ error) {
	linked, err := modulesOf(m.dir, "-mod=readonly", weirtestPackage)
	if err != nil {
		return nil, nil, err
	}
	output, err := goIn(m.dir, "list", "-m", "-json", "-mod=readonly", "-e", "all")
	if err != nil {
		return nil, nil, err
	}
	selected, err := decodeAll[module](output)
	for _, path := range slices.Sorted(maps.Keys(m.production)) {
		c := change{path: path, inService: m.production[path].source(), inTests: "(missing)"}
		if i := slices.IndexFunc(selected, func(s module) bool { return s.Path == path }); i >= 0 {
			c.inTests = selected[i].source()
		}
		_, isLinked := linked[path]
		switch {
		case c.inTests == c.inService:
		case isLinked && path != franzModule:
			needed = append(needed, c)
		default:
			stray = append(stray, c)
		}
	}
	return needed, stray, err
}
