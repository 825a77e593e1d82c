# The host is what it should be, and the package installs without further packages.
test "$(stat -fc %T $cgroups)" = cgroup2fs
test "$(grep -cw cpu $cgroups/cgroup.subtree_control)" = 0
test "$(cat /sys/module/apparmor/parameters/enabled)" = Y
test "$(sysctl -n net.ipv4.neigh.default.gc_thresh3)" = 1024
test -z "$(type -p npm node go gcc)"

apt-get install -y ./spinifex.deb
systemctl enable --now spinifex
await spinifex env
eval "$(spinifex env --shell sh)"
remember keys "$(awk '/^aws_(access_key_id|secret_access_key)/ { print $3 }' "$AWS_SHARED_CREDENTIALS_FILE" |
  head -2 | paste -sd:)"
