//go:build soak

package kubetest

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"
)

const (
	apiServer    = "https://10.0.0.1:6443"
	servicesPath = "/api/v1/namespaces/default/services"
	nodesPath    = "/api/v1/nodes"
)

// nodes has the last number of the addresses of each node.
var nodes = map[string]int{"n1": 11, "n2": 12}

// apiClient is an administrator of the API server.
type apiClient struct {
	client *http.Client
	token  string
}

// do sends a request, and returns an error unless it succeeds. The method APPLY is a server-side apply.
func (a *apiClient) do(method, path, body string) (string, error) {
	contentType := "application/json"
	switch method {
	case "PATCH":
		contentType = "application/merge-patch+json"
	case "APPLY":
		method, path, contentType = "PATCH", path+"?fieldManager=rig&force=true", "application/apply-patch+yaml"
	}
	q, err := http.NewRequest(method, apiServer+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	q.Header.Set("Authorization", "Bearer "+a.token)
	q.Header.Set("Content-Type", contentType)
	response, err := a.client.Do(q)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	b, err := io.ReadAll(response.Body)
	if response.StatusCode >= 300 {
		return "", fmt.Errorf("%s %s: %s: %s", method, path, response.Status, b)
	}
	return string(b), err
}

// request sends a request to the API server that must succeed.
func (r *rig) request(method, path, body string) string {
	r.Helper()
	out, err := r.api.do(method, path, body)
	r.must(err)
	return out
}

func (r *rig) startEtcd() {
	r.start("etcd", kubeProgram("etcd"), "--data-dir", r.path("etcd"), "--unsafe-no-fsync")
	r.api.token = rand.Text()
	r.write("tokens", r.api.token+",admin,1,system:masters\n")
	r.writeKubeconfig("kubeconfig", apiServer, r.api.token)
	r.shell("openssl ecparam -name prime256v1 -genkey -noout -out %s", r.path("accounts.key"))
}

func (r *rig) writeKubeconfig(name, server, token string) string {
	return r.write(name, fmt.Sprintf(`{"apiVersion": "v1", "kind": "Config", "current-context": "rig",
		"contexts": [{"name": "rig", "context": {"cluster": "rig", "user": "rig"}}],
		"clusters": [{"name": "rig", "cluster": {"server": %q, "certificate-authority": %q}}],
		"users": [{"name": "rig", "user": {"token": %q}}]}`, server, r.path("apiserver.crt"), token))
}

// startAPIServer starts the process "api". Streamed lists are off, because they need etcd 3.4.31 or 3.5.13.
func (r *rig) startAPIServer() {
	key := r.path("accounts.key")
	r.start("api", kubeProgram("kube-apiserver"), "--etcd-servers=http://127.0.0.1:2379", "--feature-gates=WatchList=false",
		"--cert-dir="+r.dir, "--service-account-key-file="+key, "--service-account-signing-key-file="+key,
		"--service-account-issuer=https://rig.test", "--token-auth-file="+r.path("tokens"), "--authorization-mode=RBAC",
		"--allow-privileged", "--advertise-address=10.0.0.1", "--service-cluster-ip-range=10.96.0.0/16,fd96::/112")
}

func (r *rig) awaitAPIServer() {
	roots := x509.NewCertPool()
	r.await("the certificate of the API server", "true", func() string {
		b, _ := os.ReadFile(r.path("apiserver.crt")) // empty until the server has written it
		return fmt.Sprint(strings.Count(string(b), "END CERTIFICATE") == 2 && roots.AppendCertsFromPEM(b))
	})
	r.api.client = &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	for _, path := range []string{"/readyz", "/api/v1/namespaces/default"} {
		r.await(path, "^<nil>$", func() string {
			_, err := r.api.do("GET", path, "")
			return fmt.Sprint(err)
		})
	}
}

func (r *rig) addNode(name string, addresses ...string) {
	var list []string
	for _, a := range addresses {
		list = append(list, fmt.Sprintf(`{"type": "InternalIP", "address": %q}`, a))
	}
	r.request("POST", nodesPath, fmt.Sprintf(`{"metadata": {"name": %q}, "status": {"addresses": [%s]}}`, name, strings.Join(list, ",")))
}

func (r *rig) startNodes() {
	for name, number := range nodes {
		r.addNode(name, fmt.Sprint("10.0.0.", number), fmt.Sprint("fd00::", number))
		r.startKubeProxy(name)
	}
	for name := range nodes {
		r.await("kube-proxy on "+name, "^200", func() string { return health(name, "10256/healthz") })
	}
}

// startKubeProxy starts the process with the name of the node. It changes no settings outside of its network namespace.
func (r *rig) startKubeProxy(node string) {
	r.start(node, on(node, kubeProgram("kube-proxy"), "--kubeconfig="+r.path("kubeconfig"), "--hostname-override="+node,
		"--proxy-mode="+*proxyMode, "--cluster-cidr=10.244.0.0/16,fd44::/48", "--conntrack-max-per-core=0",
		"--conntrack-tcp-timeout-established=0", "--conntrack-tcp-timeout-close-wait=0", "--oom-score-adj=0",
		"--nodeport-addresses=0.0.0.0/0,::/0")...) // the health ports of Services also serve the additional Nodes of TestScale
}

// health returns the status and the weight that a health port of kube-proxy reports.
func health(node, portAndPath string) string {
	client := http.Client{Timeout: 5 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get(fmt.Sprintf("http://10.0.0.%d:%s", nodes[node], portAndPath))
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	return fmt.Sprintf("%d weight=%s", response.StatusCode, response.Header.Get("X-Load-Balancing-Endpoint-Weight"))
}

// createService creates a dual-stack Service with TCP and UDP port 80. fields are further fields of its spec, as YAML in flow style.
func (r *rig) createService(name, fields string) {
	r.request("APPLY", servicesPath+"/"+name, fmt.Sprintf(`apiVersion: v1
kind: Service
metadata: {name: %s}
spec: {type: LoadBalancer, loadBalancerClass: drover-lb.github.io/direct, allocateLoadBalancerNodePorts: false,
  ipFamilyPolicy: RequireDualStack, ports: [{name: t, port: 80}, {name: u, port: 80, protocol: UDP}], %s}`, name, fields))
}

// publish writes addresses to the status of a Service, from which kube-proxy learns them.
func (r *rig) publish(name string, addresses ...string) {
	var list []string
	for _, a := range addresses {
		list = append(list, fmt.Sprintf(`{"ip": %q, "ipMode": "VIP"}`, a))
	}
	r.request("PATCH", servicesPath+"/"+name+"/status", `{"status": {"loadBalancer": {"ingress": [`+strings.Join(list, ",")+`]}}}`)
}
