package uml

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"

	"github.com/google/renameio/v2"
)

// envJob is the path of the control directory, through which the host and one guest exchange files. Unknown parameters on the kernel
// command line become environment variables of PID 1 (Documentation/admin-guide/kernel-parameters).
const envJob = "DROVER_UML_CONTROL"

// controlMount is the path of the control directory in the guest.
const controlMount = "/.drover-lab"

// job is the request from the host to the guest.
type job struct {
	Argv        []string
	Env         []string
	Dir         string
	Share       string // writable directory of the host
	Modules     string // directory with the modules of the kernel's release
	Interactive bool
	LoadModules []string
	Counter     bool              // the CPU's time stamp counter can be used as a clock
	Entropy     [entropySize]byte // random bytes from the host
}

const entropySize = 64

// result is the guest's response.
type result struct {
	Exit  int
	Error string // why the command could not be run; Exit is then invalid
}

func writeJSON(dir, name string, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	return renameio.WriteFile(filepath.Join(dir, name), b, 0o644)
}

func readJSON(dir, name string, v any) error {
	b, err := os.ReadFile(filepath.Join(dir, name))
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, v); err != nil {
		return fmt.Errorf("failed to read %q: %w", name, err)
	}
	return nil
}
