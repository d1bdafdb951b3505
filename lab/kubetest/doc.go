// Package kubetest tests the built programs against a real etcd, API server and kube-proxies. The tests need root, and run in
// `make soak-kubernetes`.
//
//	client 198.51.100.2 -- router and API server 10.0.0.1 -- bridge -+- n1 10.0.0.11 (kube-proxy) -- pods
//	                                                                 +- n2 10.0.0.12 (kube-proxy) -- pods
//	                                                                 +- witness 10.0.0.7
//	                                                                 +- tap -- user-mode Linux 10.0.0.4: d1 10.0.0.5, d2 10.0.0.6
//
// Only the directors need IPVS, so only they run in user-mode Linux. There is no kubelet and no CNI: a pod is a network namespace behind
// its node, and the tests write the EndpointSlices. Each test has its own network, mounts and processes, which end with it.
//
// The tests of the chart run its pods in further namespaces, without IPVS, and observe a floating address. $DROVER_FORMER has the programs
// and the chart of the previous release. TestChartOnAnOverlay instead runs whole nodes in the kernel $DROVER_UML_FIREWALL, which has
// iptables.
//
// $KUBE is the directory of etcd, kube-apiserver, kube-proxy and kubectl, $DROVER the program drover next to the other programs
// including drover-kubernetes, and $DROVER_UML the kernel. The flag -proxy-mode selects the mode of kube-proxy, and -logs keeps the logs.
package kubetest
