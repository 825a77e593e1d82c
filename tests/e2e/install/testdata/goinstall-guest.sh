# Uses the binary from "go install" without root, on a machine that has neither the sources nor Go.
set -euxo pipefail
useradd -m ann
install -D new/bin/spinifex /home/ann/go/bin/spinifex
cat >as-ann.sh <<'ANN'
export PATH=$HOME/go/bin:$PATH
cd
spinifex version | grep -F "spinifex $(</srv/version.doc) "
spinifex up >up.log 2>&1 &
node=$!
trap 'tail -n 30 up.log' EXIT
timeout 3m sh -c 'until grep -q "In another terminal\|msg=ready" up.log; do sleep 0.2; done'
settings=$(spinifex env)
eval "$settings"
. /srv/session.doc >answers
grep 'hello, cloud' answers
grep 'A.192\.0\.2\.1' answers
spinifex selftest --timeout 3m
kill $node
wait $node
ANN
runuser -u ann -- bash -euxo pipefail /srv/as-ann.sh
touch passed
