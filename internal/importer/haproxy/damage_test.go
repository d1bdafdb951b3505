//go:build soak

package haproxy

import (
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/importer/importtest"
)

//test:soak-import
func TestDamagedLines(t *testing.T) {
	importtest.Damage(t, Read, strings.ReplaceAll(writtenValues, "# named", ""))
}
