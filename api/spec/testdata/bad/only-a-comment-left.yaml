# want: 1:1: has no vips and services: write vips: [] and services: [] if there are none
# The file was cut off here.
