package clusterconf

import "fmt"

// Mistaken describes the voter that has this node's address but another name, in which case the node has no vote; "" if there is none.
func (o *Options) Mistaken() string {
	if _, votes := o.Voter(o.Name); votes {
		return ""
	}
	for _, v := range o.Voters {
		if v.Address == o.Address {
			return fmt.Sprintf("%s is the address of voter %s, and this node is called %s: it has no vote; write name: %s, or rename the voter in the files of all nodes",
				v.Address.Addr(), v.Name, o.Name, v.Name)
		}
	}
	return ""
}
