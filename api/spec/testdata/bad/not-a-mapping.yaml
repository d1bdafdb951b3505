# want: 2:1: expected a mapping, found a list
- vips
- services
