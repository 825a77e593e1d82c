#!/bin/sh
# containerd's runc. Containers must keep two mount flags that the kernel has locked for the machine: nodev, which runc
# drops when it makes a bind mount read-only, and ro on /sys, which privileged containers drop. Quotes within JSON
# strings are escaped, so the patterns cannot match what a pod says.
for arg; do
	[ "$last" = --bundle ] && sed -Ei -e 's/"options":\["rbind"(,"[a-z]+")*,"ro"/&,"nodev"/g' \
		-e 's/("source":"sysfs","options":\[[a-z",]*)"rw"/\1"ro"/' "$arg/config.json"
	# The container starts even if this fails. The message is then in its log.
	if [ "$last" = --bundle ] && grep -q '"io.kubernetes.cri.container-type":"container"' "$arg/config.json"; then
		(umask 022 && /run/spinifex-helper/spinifex eks-container "$arg" </dev/null)
	fi
	last=$arg
done
exec runc "$@"
