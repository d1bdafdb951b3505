package main

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"io"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// newImage returns an image with the files as its only layer. It has no entry point, so that the command selects the daemon.
func newImage(o *options, files []file) (v1.Image, error) {
	root, err := pack(files, o.created)
	if err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(root)), nil }
	layer, err := tarball.LayerFromOpener(open,
		tarball.WithMediaType(types.OCILayer), tarball.WithCompressionLevel(gzip.DefaultCompression), tarball.WithCompressedCaching)
	if err != nil {
		return nil, err
	}
	created := v1.Time{Time: o.created}
	img := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	img, err = mutate.ConfigFile(img, &v1.ConfigFile{
		OS: "linux", Architecture: o.arch, Created: created, RootFS: v1.RootFS{Type: "layers"},
		Config: v1.Config{
			User:       fmt.Sprintf("%d:%[1]d", userID), // numeric, because runAsNonRoot of Kubernetes rejects names
			Env:        []string{"PATH=/usr/sbin:/usr/bin"},
			Cmd:        []string{"drover-distributor"},
			WorkingDir: "/",
			Labels: map[string]string{
				"org.opencontainers.image.title":    "Drover",
				"org.opencontainers.image.version":  o.version,
				"org.opencontainers.image.licenses": "Apache-2.0",
			},
		},
	})
	if err != nil {
		return nil, err
	}
	return mutate.Append(img, mutate.Addendum{Layer: layer, History: v1.History{Created: created, CreatedBy: "make image"}})
}

// archive returns the image as an OCI layout in a tar archive. It also has the manifest.json that "docker load" requires.
func archive(o *options, img v1.Image) ([]byte, error) {
	files, err := blobs(img)
	if err != nil {
		return nil, err
	}
	index, err := mutate.AppendManifests(empty.Index, mutate.IndexAddendum{Add: img, Descriptor: v1.Descriptor{
		Platform:    &v1.Platform{OS: "linux", Architecture: o.arch},
		Annotations: map[string]string{"org.opencontainers.image.ref.name": o.tag(), "io.containerd.image.name": o.tag()},
	}}).RawManifest()
	if err != nil {
		return nil, err
	}
	docker, err := json.Marshal(tarball.Manifest{{Config: files[1].name, Layers: []string{files[2].name}, RepoTags: []string{o.tag()}}})
	if err != nil {
		return nil, err
	}
	return pack(append(files,
		file{name: "index.json", mode: 0o644, data: index},
		file{name: "manifest.json", mode: 0o644, data: docker},
		file{name: "oci-layout", mode: 0o644, data: []byte(`{"imageLayoutVersion":"1.0.0"}`)},
	), o.created)
}

// blobs returns the manifest, the configuration and the layer of the image, in this order.
func blobs(img v1.Image) ([]file, error) {
	layer := func() ([]byte, error) {
		layers, err := img.Layers()
		if err != nil {
			return nil, err
		}
		r, err := layers[0].Compressed()
		if err != nil {
			return nil, err
		}
		defer func() { _ = r.Close() }()
		return io.ReadAll(r)
	}
	var files []file
	for _, read := range []func() ([]byte, error){img.RawManifest, img.RawConfigFile, layer} {
		data, err := read()
		if err != nil {
			return nil, err
		}
		hash, _, err := v1.SHA256(bytes.NewReader(data))
		if err != nil {
			return nil, err
		}
		files = append(files, file{name: "blobs/sha256/" + hash.Hex, mode: 0o644, data: data})
	}
	return files, nil
}
