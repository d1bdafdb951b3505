package commands

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/drover-lb/drover/api"
	"github.com/drover-lb/drover/api/drains"
	"github.com/drover-lb/drover/api/spec"
	"github.com/drover-lb/drover/cli/routetrace"
	"github.com/drover-lb/drover/cli/services"
	"github.com/drover-lb/drover/internal/cmdline"
	"github.com/drover-lb/drover/internal/conf"
	"github.com/drover-lb/drover/internal/conf/distconf"
)

// routedFile reads the distributors' configuration from the file of --config, which may be a specification for drover apply. If that file leaves the
// routes to the cluster, it asks the distributor on this host, and if there is none, a director.
func routedFile(c *cli.Context) (*distconf.File, error) {
	path := c.Path("config")
	file, err := distconf.Load(path)
	var bad conf.Errors
	switch {
	case err == nil && file.Replicated:
		return inForce(c.Context, file)
	case errors.As(err, &bad):
		if shared, serr := loadShared(path); shared != nil || serr != nil {
			return shared, serr
		}
	case errors.Is(err, os.ErrNotExist) && !c.IsSet("config"):
		d, derr := api.NewClient(spec.DefaultSocket)
		if derr != nil {
			return nil, err
		}
		ctx, cancel := context.WithTimeout(c.Context, cmdline.ClusterTimeout)
		defer cancel()
		if shared, members := services.FetchDistributed(ctx, d); shared != nil {
			return shared.WithMembers(drains.Announced(members)), nil
		}
	}
	return file, err
}

// loadShared reads a specification. It returns nil if the file is not one.
func loadShared(path string) (*distconf.File, error) {
	content := specification(path, ofServices)
	if content == nil {
		return nil, nil
	}
	return distconf.ParseShared(path, content)
}

// inForce asks the distributor that reads this file for the configuration that it received from the cluster.
func inForce(ctx context.Context, own *distconf.File) (*distconf.File, error) {
	const where = "the routes are defined in the cluster's specification"
	socket := own.Distributor.Socket
	if socket == "" {
		return nil, errors.New(where + ", and the distributor has no socket to ask at; --config can name the specification instead")
	}
	d, err := api.NewDistributorClient(socket)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, routetrace.Timeout)
	defer cancel()
	var have api.Distributor
	current, err := api.GetDistribution.Call(ctx, d)
	if err == nil {
		have, err = api.GetDistributorStatus.Call(ctx, d)
	}
	if err != nil {
		return nil, fmt.Errorf("%s, and no distributor reports them at %s: %w; --config can name the specification instead", where, socket, err)
	}
	if current.Content == "" {
		return nil, errors.New(where + ", which has none yet: use drover apply")
	}
	shared, err := distconf.ParseShared("version "+current.Version, []byte(current.Content))
	if err != nil {
		return nil, err
	}
	file := own.With(shared)
	for i := range file.Pools {
		p := &file.Pools[i]
		for _, x := range have.Pools {
			if x.Name != p.Name {
				continue
			}
			p.Servers = nil
			for _, s := range x.Servers {
				if at, err := distconf.ParseEndpoint(s.Address); err == nil {
					p.Servers = append(p.Servers, distconf.Server{Name: s.Name, Address: at.Address, Socket: at.Socket, Weight: s.Weight})
				}
			}
		}
	}
	return file, nil
}
