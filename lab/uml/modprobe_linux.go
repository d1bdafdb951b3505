package uml

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// modulesFile contains the path of the module directory for the guest's modprobe.
const modulesFile = "/run/drover-lab/modules"

// Modprobe implements modprobe(8) for the guest: it loads modules by name or alias, including their dependencies. It accepts and ignores the
// options that the kernel and common programs use (-q, -a, --, -v, -d DIR, -S). It returns the exit status.
func Modprobe(args []string) int {
	b, err := os.ReadFile(modulesFile)
	if err != nil {
		fmt.Fprintf(os.Stderr, "modprobe: %v\n", err)
		return 1
	}
	dir, quiet, status := string(b), false, 0
	parameters := slices.DeleteFunc(slices.Clone(args), func(a string) bool { return a == "" || a[0] == '-' || !strings.Contains(a, "=") })
	for i := 0; i < len(args); i++ {
		switch a := args[i]; {
		case a == "-q":
			quiet = true
		case a == "-d", a == "-S", a == "-C":
			i++
		case strings.HasPrefix(a, "-"):
		case strings.Contains(a, "="):
		default:
			if err := insertModule(dir, a, parameters...); err != nil {
				if !quiet {
					fmt.Fprintf(os.Stderr, "modprobe: %v\n", err)
				}
				status = 1
			}
		}
	}
	return status
}

// insertModule loads the module with a name, or all modules with this alias, after their dependencies. Modules that are already loaded are
// skipped. The parameters, such as conn_tab_bits=20, apply to the last module.
func insertModule(dir, name string, parameters ...string) error {
	deps, err := readDeps(filepath.Join(dir, "modules.dep"))
	if err != nil {
		return err
	}
	files := []string{}
	if f, ok := deps[canonical(name)]; ok {
		files = append(files, f...)
	} else {
		names, err := aliases(filepath.Join(dir, "modules.alias"), name)
		if err != nil {
			return err
		}
		for _, n := range names {
			files = append(files, deps[canonical(n)]...)
		}
	}
	if len(files) == 0 {
		if builtIn, err := isBuiltIn(filepath.Join(dir, "modules.builtin"), name); err != nil || builtIn {
			return err
		}
		return fmt.Errorf("module %s not found in %s", name, dir)
	}
	for _, f := range files {
		if isLoaded(f) { // the kernel would read the whole file before it notices
			continue
		}
		fd, err := os.Open(filepath.Join(dir, f))
		if err != nil {
			return err
		}
		options := ""
		if f == files[len(files)-1] {
			options = strings.Join(parameters, " ")
		}
		err = unix.FinitModule(int(fd.Fd()), options, 0)
		fd.Close()
		if err != nil && !errors.Is(err, unix.EEXIST) {
			return fmt.Errorf("failed to load %s: %w", f, err)
		}
	}
	return nil
}

// isLoaded reports whether the module in a file is loaded and initialised.
func isLoaded(file string) bool {
	state, _ := os.ReadFile(filepath.Join("/sys/module", canonical(strings.TrimSuffix(path.Base(file), ".ko")), "initstate"))
	return string(state) == "live\n"
}

// canonical normalises a module name: the kernel treats - and _ as equal.
func canonical(name string) string { return strings.ReplaceAll(name, "-", "_") }

// readDeps parses modules.dep ("a/b.ko: c/d.ko e/f.ko") and returns the files to load for each module, in order, with the module itself
// last.
func readDeps(file string) (map[string][]string, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	out := map[string][]string{}
	sc := bufio.NewScanner(f)
	sc.Buffer(nil, 1<<20)
	for sc.Scan() {
		mod, rest, ok := strings.Cut(sc.Text(), ":")
		if !ok {
			continue
		}
		needs := strings.Fields(rest)
		load := make([]string, 0, len(needs)+1)
		for i := len(needs) - 1; i >= 0; i-- { // depmod writes dependencies in reverse order
			load = append(load, needs[i])
		}
		base := strings.TrimSuffix(path.Base(mod), ".ko")
		out[canonical(base)] = append(load, mod)
	}
	return out, sc.Err()
}

// isBuiltIn reports whether a module is built into the kernel: it has a directory in /sys if it has parameters, and otherwise a line in
// modules.builtin ("kernel/net/packet/af_packet.ko") if it could have been a module.
func isBuiltIn(file, name string) (bool, error) {
	if _, err := os.Stat(filepath.Join("/sys/module", canonical(name))); err == nil {
		return true, nil
	}
	b, err := os.ReadFile(file)
	if err != nil {
		return false, err
	}
	for _, f := range strings.Fields(string(b)) {
		if canonical(strings.TrimSuffix(path.Base(f), ".ko")) == canonical(name) {
			return true, nil
		}
	}
	return false, nil
}

// aliases parses modules.alias ("alias PATTERN MODULE") and returns the modules for an alias.
func aliases(file, name string) ([]string, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var out []string
	sc := bufio.NewScanner(f)
	sc.Buffer(nil, 1<<20)
	for sc.Scan() {
		w := strings.Fields(sc.Text())
		if len(w) != 3 || w[0] != "alias" {
			continue
		}
		if ok, _ := path.Match(canonical(w[1]), canonical(name)); ok {
			out = append(out, w[2])
		}
	}
	return out, sc.Err()
}
