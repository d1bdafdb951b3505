package siteview

import (
	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/directorstatus"
	"github.com/drover-lb/drover/controller"
)

// pathsOf returns the changes of path of a controller by service and server.
func pathsOf(st *controller.Status) map[[2]string][]directorstatus.PathStatus {
	out := make(map[[2]string][]directorstatus.PathStatus, len(st.Paths))
	for _, x := range st.Paths {
		k := [2]string{x.Service, x.Server}
		out[k] = append(out[k], x)
	}
	return out
}

// pathReasons describes the changes of path of a real server.
func pathReasons(changes []directorstatus.PathStatus) (out []api.Reason) {
	for i := range changes {
		r := api.Reason{Source: "check", Code: api.ReasonChangesPath, Text: changes[i].Text()}
		if changes[i].Failure != "" {
			r.Code, r.Change = api.ReasonOldPath, "prepare the server and its network for the new path, or undo the change with drover rollback"
		}
		out = append(out, r)
	}
	return out
}
