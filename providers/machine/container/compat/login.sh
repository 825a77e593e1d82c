# Tells interactive logins what kind of instance this is, and where its volumes are. ~/.hushlogin silences it.
case $- in *i*) [ -e "$HOME/.hushlogin" ] || cat /run/spinifex-disks/notice ;; esac
