#!/bin/sh
# The application on a Debian instance, in the example's VPC.
# - Replace the ${...} values with those of "terraform output environment".
# - Upload notes/app.tar.gz, with app.py and its libraries, to the bucket.
# - Give the instance a role with the policy of terraform/service.tf, and the security group notes-app.
# - Allow TCP 8080 from your clients in that group.
set -eu
mkdir -p /opt/notes
aws s3 cp 's3://${NOTES_BUCKET}/notes/app.tar.gz' - | tar -xz -C /opt/notes

cat >/etc/systemd/system/notes.service <<'UNIT'
[Service]
ExecStart=/usr/bin/python3 /opt/notes/app.py
Environment=NOTES_BUCKET=${NOTES_BUCKET} NOTES_DB_HOST=${NOTES_DB_HOST} NOTES_DB_SECRET=${NOTES_DB_SECRET}
User=nobody
Restart=always
RestartSec=2

[Install]
WantedBy=multi-user.target
UNIT
systemctl enable --now notes
