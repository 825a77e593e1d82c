# Builds the release again, sharing only the downloaded modules with the first build. Needs a UTS namespace of its own.
set -euxo pipefail
hostname second-builder
umask 077
mkdir temporary
export TZ=XXX-13:45 LC_ALL=C.UTF-8 TMPDIR=$PWD/temporary GOCACHE=$PWD/empty-cache GOAMD64=v2 GOFLAGS=-tags=fault
git clone -q "file://$CLONE" second
cd second
git checkout -q "$(<"$CLONE/.tools/release.commit")"
git tag --force --no-sign "v$(<cmd/spinifex/VERSION)"
echo 'ignored by git, but not by go:embed' >console/dist/stray.out
GOGC=400 make release # less garbage collection shortens the cold build
diff -r "$CLONE/.tools/release" dist/release
