package takeover

import (
	"slices"
	"strings"

	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/internal/conf/clusterconf"
	"github.com/drover-lb/drover/internal/host/program"
)

// omitKeepalivedScripts returns a copy of f without the checks and trackers that depend on keepalived, and a difference for each of them
// and for each such hook. Their results would not be those after the takeover, and one that fails could stop keepalived now.
func omitKeepalivedScripts(f *spec.File) (rest *spec.File, out []difference) {
	const (
		cause  = "it controls keepalived or looks for its process"
		notRun = cause + ", so it was not run: remove that command, and let the script exit with 1 for a failure"
	)
	scan := program.KeepalivedScan{}
	rest = new(*f)
	rest.Spec.Services = slices.Clone(f.Spec.Services)
	usesKeepalived := func(c spec.Check) bool { return scan.Finds(strings.Split(c.Script.Command, "\n")) }
	for i := range rest.Spec.Services {
		if s := &rest.Spec.Services[i]; slices.ContainsFunc(s.Checks, usesKeepalived) {
			s.Checks = slices.DeleteFunc(slices.Clone(s.Checks), usesKeepalived)
			out = append(out, differs("check/"+nameOf(s.Name), notRun))
		}
	}
	if f.Cluster != nil {
		rest.Cluster = new(*f.Cluster)
		rest.Cluster.Trackers = slices.DeleteFunc(slices.Clone(f.Cluster.Trackers), func(t clusterconf.Tracker) bool {
			found := scan.Finds(t.Command)
			if found {
				out = append(out, differs("tracker/"+t.Name, notRun))
			}
			return found
		})
	}
	for i := range f.RoleHooks {
		if h := &f.RoleHooks[i]; slices.ContainsFunc(h.Commands(), scan.Finds) {
			out = append(out, differs("hook/"+h.Name, cause+", which must stay stopped after the takeover: remove that command"))
		}
	}
	return rest, out
}
