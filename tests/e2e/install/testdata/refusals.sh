# Checks that "make release" refuses what it could not reproduce.
set -euxo pipefail
# refuses MESSAGE COMMAND...
refuses() {
  if "${@:2}" 2>../errors; then
    exit 1
  fi
  grep "$1" ../errors
  test ! -e dist/release
}
git clone -q --depth 1 "file://$CLONE" shallow
(cd shallow && refuses 'git fetch --unshallow' make release)

git clone -q --shared "$CLONE" refused
cd refused
touch untracked.go
refuses untracked.go make release
rm untracked.go
echo >>README.md
refuses README.md make release
git checkout -q README.md

refuses 'the tag is v0.0.1' make release RELEASE_TAG=v0.0.1
RELEASE_TAG=v$(<cmd/spinifex/VERSION) refuses 'toolchain of go.mod' scripts/release
install -D /dev/stdin ../other/bin/go <<'GO'
#!/bin/sh
case "$2" in
  GOROOT) echo "${0%/bin/go}" ;;
  GOVERSION) echo go1.999.0 ;;
esac
GO
refuses 'selects go1.999.0' make release GO="$PWD/../other/bin/go"
