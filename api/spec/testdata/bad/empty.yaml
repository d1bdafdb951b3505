# want: 1:1: has no vips and services: write vips: [] and services: [] if there are none
