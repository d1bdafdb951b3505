package doctor

// sharedVIPs returns advice about the services that real servers cannot reach, because they have their VIP.
func sharedVIPs(f *Facts) (out []Finding) {
	if f.Director == nil {
		return nil
	}
	for _, v := range f.Director.Spec.SharedVIPs() {
		out = append(out, Finding{ID: "vip-shared", What: v.String(),
			Breaks:  "a real server has the VIP itself, so it cannot reach the services of the others",
			Command: "drover service list  # if it must, give them different VIPs: " + f.page("services.md#clients-on-the-hosts-of-the-site")})
	}
	return out
}
