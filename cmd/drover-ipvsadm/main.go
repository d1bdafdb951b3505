// Command drover-ipvsadm is only `drover ipvsadm`: a replacement for ipvsadm 1.31, or for ipvsadm-save or ipvsadm-restore if called through a
// link with that name. Without the rest of drover, it is much smaller and starts faster.
package main

import (
	"os"

	"github.com/drover-lb/drover/cli/dropin"
)

func main() {
	os.Exit(dropin.Main(os.Args[0], os.Args, os.Stdin, os.Stdout, os.Stderr))
}
