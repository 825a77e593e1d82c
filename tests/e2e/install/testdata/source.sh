# Runs "make run" on a terminal, and presses Ctrl-C once it is ready.
set -euxo pipefail
ip link set lo up
mount -t tmpfs tmpfs /run
export SPINIFEX_NODE_DATA_DIR=$PWD/data
touch screen
# A clean machine downloads modules for the build that continues in the background.
cat >noisy-go <<'GO'
#!/bin/sh
case "$*" in *tools/spinifex-kine*) echo 'go: downloading in the background' | tee "$0.ran" >&2 ;; esac
exec go "$@"
GO
chmod +x noisy-go
export GO=$PWD/noisy-go
{
  grep -q -m 1 'In another terminal' <(timeout 5m tail -n +1 -f screen 2>&-) || true
  timeout 1m sh -c 'until [ -s noisy-go.ran ]; do sleep 0.1; done' || true
  printf '\003'
} | script -qfc 'make -C "$CLONE" run ARGS=' screen
grep 'AWS APIs  http://127.0.0.1:9999' screen
test "$(grep -c level=INFO screen)" = 0
test -s noisy-go.ran
test "$(grep -c 'in the background' screen)" = 0
grep msg=ready data/spinifex.log
