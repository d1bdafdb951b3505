# Writes the files of the cluster, and puts those of the host with the address $1 into etc.
set -e
drover import keepalived -i d1 keepalived.conf > site.yaml
drover init --from site.yaml --directors d1=10.0.0.5,d2=10.0.0.6 --servers all
mv "drover-cluster/$1" etc

# A lab has no scp, so each host runs this script, and uses the lab's key.
cp cluster.key etc/
# With a long lease, the VIP only moves as described in lab.yaml, even on a busy machine.
sed -i 's/^  voters:/  lease: 10s\n&/' etc/*.yaml
