// Command drover-lab runs whole clusters on a real IPVS kernel and injects faults. "drover lab" starts it.
package main

import "github.com/drover-lb/drover/lab/actions"

func main() { actions.Main() }
