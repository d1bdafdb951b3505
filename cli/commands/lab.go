package commands

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/lab/labcommands"
)

// labProgram is the program that runs labs. Its package has the same name.
const labProgram = "drover-lab"

func labCommand() *cli.Command {
	return labcommands.New(func(string) cli.ActionFunc { return startLab })
}

// startLab replaces this process with the lab program.
func startLab(c *cli.Context) error {
	path, err := findLabProgram()
	if err != nil {
		return fmt.Errorf("labs are in a separate package: install %s", labProgram)
	}
	args := cmdline.Arguments(c)[1:] // after "lab"
	return fmt.Errorf("failed to run %s: %w", path, syscall.Exec(path, append([]string{labProgram}, args...), os.Environ()))
}

// findLabProgram searches the directory of this program, and then PATH.
func findLabProgram() (string, error) {
	self, err := os.Executable()
	if err == nil {
		var path string
		if path, err = exec.LookPath(filepath.Join(filepath.Dir(self), labProgram)); err == nil {
			return path, nil
		}
	}
	path, other := exec.LookPath(labProgram)
	return path, errors.Join(other)
}
