// Command image writes the container image of Drover as an archive. "make image" runs it. It is a module of its own, so that the programs
// do not depend on its libraries.
//
// The archive depends only on the arguments and the files that they name, so builds are reproducible.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
	"time"
)

// options describe one image.
type options struct {
	programs string   // directory with the programs
	licenses []string // files for /usr/share/doc/drover
	arch     string   // as in GOARCH
	version  string
	created  time.Time
}

// tag returns the name of the image. No registry serves "localhost/", so a runtime never pulls an unrelated image instead.
func (o *options) tag() string {
	return "localhost/drover:" + regexp.MustCompile(`[^\w.-]`).ReplaceAllString(o.version, "-")
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "image:", err)
		os.Exit(1)
	}
}

func run() error {
	var o options
	flag.StringVar(&o.programs, "programs", "", "directory with the programs")
	flag.StringVar(&o.arch, "arch", "", "architecture of the programs, such as amd64")
	flag.StringVar(&o.version, "version", "", "version of the programs")
	epoch := flag.Int64("epoch", 0, "time of all files, in seconds since 1970")
	out := flag.String("out", "", "archive to write")
	flag.Parse()
	o.licenses, o.created = flag.Args(), time.Unix(*epoch, 0).UTC()
	if o.programs == "" || o.arch == "" || o.version == "" || *out == "" {
		return errors.New("usage: image -programs DIR -arch ARCH -version VERSION [-epoch SECONDS] -out FILE LICENSE_FILE")
	}
	files, err := rootFiles(&o)
	if err != nil {
		return err
	}
	img, err := newImage(&o, files)
	if err != nil {
		return fmt.Errorf("failed to assemble the image: %w", err)
	}
	data, err := archive(&o, img)
	if err != nil {
		return fmt.Errorf("failed to pack the image: %w", err)
	}
	if err := os.WriteFile(*out, data, 0o644); err != nil {
		return err
	}
	fmt.Printf("%s: %s\n", *out, o.tag())
	return nil
}
