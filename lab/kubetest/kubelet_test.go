//go:build soak

package kubetest

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"time"
)

const chartNamespace = "/api/v1/namespaces/drover"

// machine is a node that is switched on.
type machine struct {
	address, bootID string
	lacksImage      bool
}

// kubelets stands in for the scheduler and the kubelets. It runs the containers of the chart in the network namespaces of the nodes, with
// the chart's account. The name of an image is a directory with the programs.
type kubelets struct {
	api      *apiClient
	dir      string
	machines sync.Map // machine by the name of its node
}

type chartContainer struct {
	Name, Image string
	Command     []string
}

type chartPod struct {
	Metadata struct{ Name, UID, DeletionTimestamp string }
	Spec     struct {
		NodeName                      string
		InitContainers, Containers    []chartContainer
		TerminationGracePeriodSeconds int
		Affinity                      struct {
			NodeAffinity struct {
				Required struct {
					NodeSelectorTerms [1]struct{ MatchFields [1]struct{ Values [1]string } }
				} `json:"requiredDuringSchedulingIgnoredDuringExecution"`
			}
		}
	}
}

// podRuntime is the state of a pod on its node.
type podRuntime struct {
	chartPod
	machine         machine
	running         map[string]*os.Process
	backoff         map[string]time.Time
	prepared, ready bool
	reported        string
	terminated      time.Time
}

func (a *apiClient) decode(method, path, body string, out any) error {
	text, err := a.do(method, path, body)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(text), out)
}

// run never returns. It repeats failed requests in its next pass.
func (k *kubelets) run() {
	pods := make(map[string]*podRuntime)
	for range time.Tick(500 * time.Millisecond) {
		var list struct{ Items []chartPod }
		if k.api.decode("GET", chartNamespace+"/pods", "", &list) != nil {
			continue
		}
		for _, p := range pods {
			p.Metadata.DeletionTimestamp = "unless it is listed"
		}
		for _, p := range list.Items {
			if p.Spec.NodeName == "" {
				node := p.Spec.Affinity.NodeAffinity.Required.NodeSelectorTerms[0].MatchFields[0].Values[0]
				_, _ = k.api.do("POST", chartNamespace+"/bindings", fmt.Sprintf(`{"metadata": {"name": %q}, "target": {"name": %q}}`,
					p.Metadata.Name, node))
				continue
			}
			if pods[p.Metadata.UID] == nil {
				pods[p.Metadata.UID] = &podRuntime{running: make(map[string]*os.Process), backoff: make(map[string]time.Time)}
			}
			pods[p.Metadata.UID].chartPod = p
		}
		for uid, p := range pods {
			if k.sync(p) {
				delete(pods, uid)
			}
		}
	}
}

// sync starts and stops the containers of a pod, and reports whether the pod has ended.
func (k *kubelets) sync(p *podRuntime) (ended bool) {
	value, _ := k.machines.Load(p.Spec.NodeName)
	m, on := value.(machine)
	overdue := !p.terminated.IsZero() && time.Since(p.terminated) > time.Duration(p.Spec.TerminationGracePeriodSeconds)*time.Second
	p.reap(m != p.machine || overdue)
	p.machine = m
	path := chartNamespace + "/pods/" + p.Metadata.Name
	switch deleted := p.Metadata.DeletionTimestamp != ""; {
	case deleted && len(p.running) == 0:
		_, _ = k.api.do("DELETE", path+"?gracePeriodSeconds=0", "")
		return true
	case deleted && p.terminated.IsZero():
		p.terminated = time.Now()
		for _, process := range p.running {
			_ = process.Signal(syscall.SIGTERM) // it may have ended
		}
	case !deleted && on && !m.lacksImage:
		k.startContainers(p)
		p.ready = p.ready || p.prepared && podGet(m.address, "/pod/readyz") == "ok\n"
	}
	if status := map[bool]string{true: "True", false: "False"}[p.ready]; status != p.reported {
		if _, err := k.api.do("PATCH", path+"/status", fmt.Sprintf(`{"status": {"phase": "Running", "conditions": [{"type": "Ready",
			"status": %q, "lastTransitionTime": %q}]}}`, status, time.Now().UTC().Format(time.RFC3339))); err == nil {
			p.reported = status
		}
	}
	return false
}

// reap removes the containers that have ended, or with kill all of them.
func (p *podRuntime) reap(kill bool) {
	for name, process := range p.running {
		var status syscall.WaitStatus
		if pid, _ := syscall.Wait4(process.Pid, &status, syscall.WNOHANG, nil); pid == 0 && !kill {
			continue
		}
		_ = syscall.Kill(-process.Pid, syscall.SIGKILL) // its group may be empty
		delete(p.running, name)
		p.prepared, p.ready = !kill && (p.prepared || status == 0), false
		if status != 0 {
			p.backoff[name] = time.Now().Add(10 * time.Second)
		}
	}
}

const containerScript = `account=var/run/secrets/kubernetes.io/serviceaccount
exec >>$RIG/$NODE_NAME-$CONTAINER.log 2>&1
mkdir -p $RIG/disk-$NODE_NAME $RIG/$POD; cd $RIG/$POD
mkdir -p $account etc/drover run/drover var/lib/drover usr/sbin proc sys dev tmp
for d in $account etc/drover tmp; do mount -t tmpfs rig $d; done
printf %s "$TOKEN" >$account/token; cp $RIG/apiserver.crt $account/ca.crt
printf %s "$VALUES" >etc/drover/values.json; printf %s "$SETTINGS" >etc/drover/kubernetes.yaml
[ $CONTAINER != prepare ] || ln -sfn $PWD/run/drover $RIG/run-$NODE_NAME
mount --bind $IMAGE usr/sbin; mount --bind $RIG/disk-$NODE_NAME var/lib/drover; mount --bind /dev dev
mount -t proc rig proc; mount -t sysfs rig sys
echo $BOOT >tmp/boot; mount --bind tmp/boot proc/sys/kernel/random/boot_id
exec chroot . `

func (k *kubelets) startContainers(p *podRuntime) {
	containers := p.Spec.InitContainers
	if p.prepared {
		containers = p.Spec.Containers
	}
	for _, c := range containers {
		var files struct{ Data map[string]string }
		var token struct{ Status struct{ Token string } }
		if p.running[c.Name] != nil || time.Now().Before(p.backoff[c.Name]) ||
			k.api.decode("GET", chartNamespace+"/configmaps/drover", "", &files) != nil ||
			k.api.decode("POST", chartNamespace+"/serviceaccounts/drover/token", `{"spec": {"expirationSeconds": 36000}}`, &token) != nil {
			continue
		}
		cmd := exec.Command("nsenter", "--net=/run/netns/"+p.Spec.NodeName, "unshare", "--mount", "sh", "-ec",
			containerScript+strings.Join(c.Command, " "))
		cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "RIG=" + k.dir, "POD=" + p.Metadata.UID, "CONTAINER=" + c.Name, "IMAGE=" + c.Image,
			"TOKEN=" + token.Status.Token, "VALUES=" + files.Data["values.json"], "SETTINGS=" + files.Data["kubernetes.yaml"],
			"BOOT=" + p.machine.bootID, "NODE_NAME=" + p.Spec.NodeName, "NODE_IPS=" + p.machine.address,
			"KUBERNETES_SERVICE_HOST=10.0.0.1", "KUBERNETES_SERVICE_PORT=6443"}
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		if cmd.Start() == nil {
			p.running[c.Name] = cmd.Process
		}
	}
}

// podGet returns the response of the pod on a node, or the error.
func podGet(address, path string) string {
	client := http.Client{Timeout: time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Get("http://" + address + ":9181" + path)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body) // a part of it matches no expectation
	return string(body)
}
