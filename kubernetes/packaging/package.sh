#!/bin/sh
# package.sh DIR TARGET: build the deb and the rpm of drover-kubernetes in TARGET, with the program in DIR. The environment is that of
# packaging/nfpm/package.sh, and GO is the Go command.
set -eu
cd "$(dirname "$0")/../.."
dir=$1 target=$2 here=kubernetes/packaging
doc=/usr/share/doc/drover-kubernetes

# put MODE RPM-TYPE PATH: print nfpm's entry for a file with the content of standard input
put() {
  file=$dir/root$3 type=file
  install -D -m "$1" /dev/stdin "$file"
  touch -d "@$SOURCE_DATE_EPOCH" "$file"
  [ "$kind" = deb ] || type=$2
  echo "  - {type: $type, src: \"$file\", dst: \"$3\"}"
}

GOARCH='' packaging/licenses.sh kubernetes >"$dir/licenses"
packaging/nfpm/changelog.sh rpm >"$dir/changelog.yaml"
for kind in deb rpm; do
  {
    cat packaging/nfpm/nfpm.yaml $here/nfpm.yaml
    [ $kind = deb ] || echo "changelog: $dir/changelog.yaml"
    echo "contents:"
    echo "  - {type: dir, dst: $doc}"
    put 755 file /usr/sbin/drover-kubernetes <"$dir/drover-kubernetes"
    put 644 file /usr/lib/systemd/system/drover-kubernetes.service <$here/drover-kubernetes.service
    sed 's|^Description=.*|& (%i)|; s|^ExecStart=.*|& --config /etc/drover/kubernetes-%i.yaml|' $here/drover-kubernetes.service |
      put 644 file /usr/lib/systemd/system/drover-kubernetes@.service
    gzip -9n <$here/drover-kubernetes.8 | put 644 doc /usr/share/man/man8/drover-kubernetes.8.gz
    put 644 doc $doc/rbac.yaml <$here/rbac.yaml
    put 644 license $doc/THIRD-PARTY-LICENSES <"$dir/licenses"
    if [ $kind = deb ]; then
      put 644 file $doc/copyright <packaging/nfpm/copyright
      packaging/nfpm/changelog.sh deb | gzip -9n | put 644 file $doc/changelog.Debian.gz
      sed -n '/changelog/d; s/^drover:/drover-kubernetes:/p' packaging/nfpm/lintian-overrides |
        put 644 file /usr/share/lintian/overrides/drover-kubernetes
    else
      put 644 license $doc/copyright <LICENSE
    fi
  } >"$dir/nfpm.yaml"
  $NFPM package --config "$dir/nfpm.yaml" --packager $kind --target "$target/"
done
