package distconf

// UnusedPools returns the names of the pools to which no route, mirror or authentication sends requests.
func (f *File) UnusedPools() (names []string) {
	for i, used := range f.usedPools() {
		if !used {
			names = append(names, f.Pools[i].Name)
		}
	}
	return names
}

func (f *File) usedPools() []bool {
	used := make([]bool, len(f.Pools))
	f.policyPools(func(pool int) { used[pool] = true })
	for i := range f.Routes {
		r := &f.Routes[i]
		if r.Pool >= 0 {
			used[r.Pool] = true
		}
		if r.Mirror != nil {
			used[r.Mirror.Pool] = true
		}
	}
	return used
}
