set -ex
if modprobe ip_vs_twos; then
	exec drover-director --check --strict --config plain.yaml
fi
gap='lacks the module ip_vs_twos (Linux 5.12).*"recent"'
out=$(drover-director --check --strict --config plain.yaml 2>&1) # only a warning, because the director starts
echo "$out" | grep "$gap"
drover doctor | grep "$gap"
