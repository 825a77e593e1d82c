#!/bin/sh
# The application on a Debian instance. Replace the ${...} values. The instance's role needs the policy of
# terraform/service.tf, and the bucket needs notes/app.tar.gz, with app.py and its libraries.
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
