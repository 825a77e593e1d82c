# Docker and ufw start after Spinifex, and stay on for the remaining steps.

: Docker starts later, and both work
systemctl unmask docker.socket docker.service containerd.service
systemctl enable --now docker
iptables -S FORWARD | grep -x -- '-P FORWARD DROP'
await reaches_outside
docker import image.tar tiny
await docker run --rm tiny timeout 20 wget -qO- http://192.0.2.2/hostname
if routes_for_neighbours; then false; fi

: ufw is enabled and reloaded
ufw allow from 192.0.2.0/24 to any app spinifex-cluster
ufw default reject routed
ufw --force enable
await reaches_outside
ufw reload
await reaches_outside
if routes_for_neighbours; then false; fi
iptables -S FORWARD
