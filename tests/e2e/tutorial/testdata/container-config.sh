# Usage: container-config.sh NAME NETWORK-NAMESPACE
# Prints runc's config.json for a container that boots systemd and runs containers itself.
#   - Parts of /proc/sys are read-only, because systemd would change them for the real host.
#   - /mnt/proc is there because a user namespace may mount proc only if some mount of it has no covered parts.
#   - The devices are those that udev creates on a real host, and that podman and the cloud's machines need.
set -euo pipefail
capabilities=$(printf '"CAP_%s",' AUDIT_WRITE BPF CHOWN DAC_OVERRIDE DAC_READ_SEARCH FOWNER FSETID IPC_LOCK IPC_OWNER \
  KILL MKNOD NET_ADMIN NET_BIND_SERVICE NET_BROADCAST NET_RAW SETFCAP SETGID SETPCAP SETUID SYS_ADMIN SYS_CHROOT \
  SYS_NICE SYS_PTRACE)
capabilities=[${capabilities%,}]

# device NAME TYPE MAJOR MINOR MODE
device() { printf '{"path": "/dev/%s", "type": "%s", "major": %d, "minor": %d, "fileMode": %d}' "$@"; }

cat <<JSON
{
  "ociVersion": "1.0.2",
  "hostname": "debian",
  "root": {"path": "root"},
  "process": {
    "args": ["/sbin/init"],
    "env": ["container=runc", "PATH=/usr/sbin:/usr/bin:/sbin:/bin"],
    "cwd": "/",
    "capabilities": {"bounding": $capabilities, "effective": $capabilities, "permitted": $capabilities}
  },
  "mounts": [
    {"destination": "/proc", "type": "proc", "source": "proc"},
    {"destination": "/mnt/proc", "type": "proc", "source": "proc"},
    {"destination": "/sys", "type": "sysfs", "source": "sysfs", "options": ["ro"]},
    {"destination": "/sys/fs/cgroup", "type": "cgroup", "source": "cgroup"},
    {"destination": "/dev", "type": "tmpfs", "source": "tmpfs", "options": ["mode=755"]},
    {"destination": "/dev/pts", "type": "devpts", "source": "devpts", "options": ["ptmxmode=666", "gid=5"]},
    {
      "destination": "/srv/terraform-provider-aws",
      "source": "$PWD/.tools/bin/terraform-provider-aws",
      "options": ["bind", "ro"]
    }
  ],
  "linux": {
    "cgroupsPath": "/$1",
    "namespaces": [
      {"type": "pid"}, {"type": "mount"}, {"type": "uts"}, {"type": "ipc"}, {"type": "cgroup"},
      {"type": "network", "path": "$2"}
    ],
    "readonlyPaths": ["/proc/sys/fs", "/proc/sys/kernel", "/proc/sys/vm"],
    "resources": {"devices": [{"allow": true, "access": "rwm"}]},
    "devices": [
      $(for minor in {0..255}; do device "loop$minor" b 7 "$minor" 0600; echo ,; done)
      $(device loop-control c 10 237 0600),
      $(device net/tun c 10 200 0666),
      $(device fuse c 10 229 0666)
    ]
  }
}
JSON
