# Checks the files of the release for each architecture, including the one that this machine cannot run.
set -euxo pipefail
release=$CLONE/.tools/release
(cd "$release" && sha256sum spinifex_* | diff - SHA256SUMS)
for arch in amd64 arm64; do
  deb=$(ls "$release"/*_$arch.deb)
  name=${deb%.deb}
  mkdir -p $arch/{deb,tarball/usr,archive,image}
  dpkg-deb -x "$deb" $arch/deb
  tar -xf "$name.tar.gz" -C $arch/tarball/usr
  tar -xf "$name.image.tar" -C $arch/archive
  tar -xf $arch/archive/*.tar.gz -C $arch/image
  test "$(dpkg-deb -f "$deb" Architecture)" = $arch
  grep -F "\"architecture\":\"$arch\"" $arch/archive/sha256:*
  test -s "$name.rpm"

  for program in $arch/{deb,tarball}/usr/bin/spinifex{,-kine} $arch/image/usr/bin/spinifex; do
    go version -m "$program" | grep "GOARCH=$arch"
    test "$(go version "$program")" = "$program: $(sed -n 's/^toolchain //p' "$CLONE/go.mod")"
    grep "$(sha256sum <"$program" | cut -c 1-64)" "$name.cdx.json"
  done
  for docs in $arch/{deb,tarball}/usr/share/doc/spinifex; do
    cmp "$docs/sbom.cdx.json" "$name.cdx.json"
    cmp "$docs/THIRD-PARTY-LICENSES" "$name.licenses.txt"
  done
  grep '^github.com/k3s-io/kine ' "$name.licenses.txt"
  grep '^stdlib ' $arch/image/usr/share/doc/spinifex/THIRD-PARTY-LICENSES
  rm -r $arch
done
