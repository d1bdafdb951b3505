// Command drover manages LVS-DR clusters: it lists and plans the kernel's table like ipvsadm, shows which hosts answer for a virtual IP, and starts
// whole clusters in a lab.
package main

import "github.com/drover-lb/drover/cli/commands"

func main() { commands.Main() }
