# Compiles a runtime's Python modules, because a sandbox cannot store bytecode. $1 is the base layer, $2 the runtime's.
# The interpreter has no network and no capabilities, and can write only to the runtime's own directories.
set -eu
umask 022
mkdir root
mount --bind -o ro "$1" root
mount -t tmpfs var root/var
for dir in var/lang var/runtime; do
	mkdir "root/$dir"
	mount --bind "$2/$dir" "root/$dir"
done
# Without /proc, the dynamic loader cannot find libraries relative to the interpreter.
exec chroot root setpriv --no-new-privs --bounding-set=-all --inh-caps=-all \
	env LD_LIBRARY_PATH=/var/lang/lib /var/lang/bin/python3 -I -m compileall -q /var/lang/lib /var/runtime
