#!/bin/sh
# Starts the function's own runtime, which is in its package or in a layer.
for program in /var/task/bootstrap /opt/bootstrap; do
	if [ -f "$program" ] && [ -x "$program" ]; then
		exec "$program"
	fi
done
echo "Couldn't find valid bootstrap(s): [/var/task/bootstrap /opt/bootstrap]" >&2
exit 127
