# Removing the package leaves no rules and no open volume.
dpkg --remove spinifex
test "$(iptables -S | grep -c SPINIFEX)" = 0
test -z "$(ls /sys/block | grep dm-)"
