# want: 5:1: the line begins with a tab: YAML requires spaces
director: {interface: eth0}
vips: [192.0.2.10]
services:
	- name: web
