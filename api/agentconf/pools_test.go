package agentconf

import (
	"slices"
	"strings"
	"testing"

	"github.com/drover-lb/drover/internal/testutil/filetest"
)

const joinOnly = "\ncluster: {name: web1, key_file: k, join: [127.0.0.1, 127.0.0.2]}\n"

func TestFileWithoutVoters(t *testing.T) {
	c, err := Load(filetest.Temp(t, "realserver.yaml", "pool: [web, db]"+joinOnly))
	if err != nil {
		t.Fatal(err)
	}
	if c.Pool != "web" || !slices.Equal(c.AllPools(), []string{"web", "db"}) || !c.Learn {
		t.Errorf("pools: %q, %q", c.Pool, c.AllPools())
	}
	if peers := c.Cluster.Peers(); c.Address.String() != "127.0.0.1" || c.Cluster.Address.String() != "127.0.0.1:7946" || len(peers) != 1 {
		t.Errorf("addresses: %s, %s, peers %v", c.Address, c.Cluster.Address, peers)
	}
}

func TestInvalidPoolsAndJoin(t *testing.T) {
	for text, want := range map[string]string{
		"pool: []" + joinOnly:                           "must have 1 to 16",
		"pool: [a, a]" + joinOnly:                       "listed twice",
		"pool: [a, B]" + joinOnly:                       `1:11: pool: "B" must be`,
		"pool: a\ncluster: {name: web1, key_file: k}\n": "may have join instead",
	} {
		if _, err := Parse("f", []byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}
