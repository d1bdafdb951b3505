package proxy

import (
	"fmt"

	"github.com/drover-lb/drover/distributor/internal/secretfile"
	"github.com/drover-lb/drover/internal/textfile"
)

// followPage adds an error page to all, unless it is there already. It rejects secret files: an admin could otherwise fetch a key
// that outlasts the revocation of their token.
func followPage(all map[string]*followed[string], path string, secret secretfile.Set) (err error) {
	if all[path] != nil {
		return nil
	}
	all[path], err = followFiles(func() (string, error) {
		b, file, err := textfile.ReadFileInfo(path, textfile.MaxFile)
		if err != nil {
			return "", err
		}
		if kind := secret.Kind(file, b); kind != "" {
			return "", fmt.Errorf("%s: is %s, which must not be sent to clients: use a file with a page", path, kind)
		}
		return parsePage(b)
	}, path)
	return err
}
