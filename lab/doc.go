// Package lab runs complete clusters on a real kernel with IPVS and injects faults.
//
// A directory with a lab.yaml defines hosts, networks, the programs on each host, and a scenario of steps and expectations ([Load]). [Run]
// builds the cluster from network namespaces ([topology]), starts the processes, runs the scenario while probes ([probe]) measure the effect
// on clients, and writes a report.
//
// Faults include disconnected cables, partitions, packet loss, killed or stopped processes, and power failures. There are two ways to detect
// that two hosts have an address at the same time: requests for it every few milliseconds, and the kernel's events about addresses. The
// first one is decisive, because a host that has the address but does not answer, or is unreachable, does no harm. A measure step records
// the effect of a fault, and [Summarise] combines many rounds. For faults of a real server, the effect is the time until the last connection
// was sent to it, or until the last request that the wrong host answered.
//
// A back end can have workers and a service time, to simulate a slow server with a queue on a kernel with one CPU. A latency expectation
// compares the waiting time of clients with an earlier period of the same run.
//
// All hosts share the CPUs of one machine, which may be slow or busy. So the lab measures the machine's speed continuously and extends
// timeouts accordingly, and clients send fewer requests while the CPUs are overloaded. If an expectation about time fails, but would have
// been met on a fast enough machine, it counts as not measured, and the report has the speed of the machine. All other expectations must be
// met on every machine. A scenario can also keep the machine busy on purpose, or stall processes at random.
//
// The same directory runs in user-mode Linux as an ordinary user, or as root in namespaces of a host whose kernel has IPVS.
//
// The directory also has the commands of drover lab (labcommands, actions), its kernel (uml), the benchmarks (bench), and the tests that
// run the built programs (faulttest, verdicttest, directtest, kubetest).
package lab
