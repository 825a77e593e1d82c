# Collects what the other scripts install: this release's files, a binary from "go install", and the last release.
set -euxo pipefail
export CGO_ENABLED=0
mkdir -p new/dist
cp "$CLONE"/.tools/release/*_"$(go env GOHOSTARCH)".* new/dist

git clone -q "file://$CLONE" clone
git -C clone checkout -q "$(<"$CLONE/.tools/release.commit")"
# Stamping the commit is Go's default, which this machine's settings may have turned off.
GOBIN=$PWD/new/bin go -C clone install -buildvcs=auto ./cmd/spinifex
printf 'v%s+g%.8s\n' "$(<clone/cmd/spinifex/VERSION)" "$(git -C clone rev-parse HEAD)" >version.doc

git -C clone checkout -q "$LAST_RELEASE"
go -C clone build -trimpath -ldflags=-s ./cmd/spinifex
clone/scripts/package clone/spinifex old/dist
rm -rf clone

dpkg --compare-versions "$(dpkg-deb -f new/dist/*.deb Version)" gt "$(dpkg-deb -f old/dist/*.deb Version)"
rpm_version() { rpm -qp --queryformat '%{EVR}' "$1"/dist/*.rpm; }
test "$(rpm --eval "%{lua: print(rpm.vercmp('$(rpm_version new)', '$(rpm_version old)'))}")" = 1
rpm -qlp new/dist/*.rpm | grep -x /usr/bin/spinifex
rpm -qlp new/dist/*.rpm | grep -x /usr/share/doc/spinifex/THIRD-PARTY-LICENSES
rpm -qcp new/dist/*.rpm | grep -x /etc/spinifex/spinifex.toml
