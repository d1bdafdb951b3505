//go:build soak

package kubetest

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// controllers maps each director to the name of its drover-kubernetes.
var controllers = map[string]string{"d1": "k1", "d2": "k2"}

// installControllers follows the manual, and starts drover-kubernetes on both directors. keys are further lines of its file.
func (r *rig) installControllers(specification, keys string) {
	r.apply(specification)
	r.start("tokens", kubeProgram("kube-controller-manager"), "--kubeconfig="+r.path("kubeconfig"), "--leader-elect=false", "--secure-port=0",
		"--controllers=serviceaccount-token-controller", "--service-account-private-key-file="+r.path("accounts.key"),
		"--root-ca-file="+r.path("apiserver.crt"))
	packaging, err := filepath.Abs("../../kubernetes/packaging")
	r.must(err)
	r.shell("cd %s; export PATH=%s:$PATH KUBECONFIG=%s\n%s", r.dir, os.Getenv("KUBE"), r.path("kubeconfig"),
		strings.ReplaceAll(example(r.T, "Credentials"), "/usr/share/doc/drover-kubernetes", packaging))
	r.kill("tokens")
	for director, name := range controllers {
		r.write(name+".yaml", fmt.Sprintf("kubeconfig: drover.kubeconfig\ndirector: /run/%s/socket\n%s", director, keys))
		r.startController(director)
	}
}

func (r *rig) startController(director string) {
	name := controllers[director]
	r.guest(r.daemonScript(name, director, droverProgram("drover-kubernetes")+" --config "+r.path(name+".yaml")))
}

func (r *rig) kubectl(input string, args ...string) string {
	r.Helper()
	out, err := output(input, append([]string{kubeProgram("kubectl"), "--kubeconfig=" + r.path("kubeconfig")}, args...)...)
	r.must(err)
	return out
}

// serviceObject has the fields of a Service that the tests read.
type serviceObject struct {
	Metadata struct{ Name string }
	Status   struct {
		LoadBalancer struct{ Ingress []struct{ IP string } }
	}
}

func (s *serviceObject) addresses() string {
	var list []string
	for _, entry := range s.Status.LoadBalancer.Ingress {
		list = append(list, entry.IP)
	}
	return strings.Join(list, " ")
}

// statuses returns the addresses of each Service that has some, separated by a space.
func (r *rig) statuses() map[string]string {
	var list struct{ Items []serviceObject }
	r.must(json.Unmarshal([]byte(r.request("GET", servicesPath, "")), &list))
	out := make(map[string]string)
	for _, s := range list.Items {
		if addresses := s.addresses(); addresses != "" {
			out[s.Metadata.Name] = addresses
		}
	}
	return out
}

// awaitAddresses waits until the status of a Service matches a regular expression.
func (r *rig) awaitAddresses(service, pattern string) []string {
	r.Helper()
	return strings.Fields(r.await("addresses of "+service, pattern, func() string { return r.statuses()[service] }))
}

func (r *rig) awaitDescription(kind, name, pattern string) {
	r.Helper()
	r.await("kubectl describe", pattern, func() string { return r.kubectl("", "describe", kind, name) })
}

// source returns the content of the source on a director.
func (r *rig) source(director string) string { return r.drover(director, "save", "--source", "k8s") }

// sourceWrites returns how often the controllers have changed the source.
func (r *rig) sourceWrites() int {
	return strings.Count(r.read("k1.log")+r.read("k2.log"), `msg="source written"`)
}
