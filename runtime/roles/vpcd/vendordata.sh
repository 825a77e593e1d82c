# Gives AWS SDKs the cloud's endpoint, region and certificate authority, or removes them if $endpoint is empty.
# It runs as root at every boot, and leaves alone the variables that the image or its user has set.
set -eu
umask 022
begin='# BEGIN spinifex'
end='# END spinifex'
profile=/etc/profile.d/spinifex-guest-api.sh
# For cloud-init's data source, whose process may go on to run the user data.
exported=/run/spinifex-environment

# Some versions of cloud-init discard a boot hook's output.
say() {
	echo "spinifex: $*" >&2
	[ ! -c /dev/console ] || echo "spinifex: $*" >/dev/console || true
}

# replace FILE TEXT writes the file, or removes it if TEXT is empty. It fails if there was nothing to change.
replace() {
	[ "$(cat "$1" 2>/dev/null)" != "$2" ] || return 1
	if [ -z "$2" ]; then
		rm -f "$1"
	else
		mkdir -p "${1%/*}" && printf '%s\n' "$2" >"$1"
	fi
}

if command -v update-ca-certificates >/dev/null && [ -d /usr/local/share/ca-certificates ]; then
	anchor=/usr/local/share/ca-certificates/spinifex-guest-api.crt
	bundle=/etc/ssl/certs/ca-certificates.crt
	update=update-ca-certificates
	[ -n "$ca" ] || update="$update --fresh"
elif command -v update-ca-trust >/dev/null; then
	anchor=/etc/pki/ca-trust/source/anchors/spinifex-guest-api.crt
	bundle=/etc/pki/tls/certs/ca-bundle.crt
	update=update-ca-trust
else
	# A later installation of ca-certificates finds it there.
	anchor=/usr/local/share/ca-certificates/spinifex-guest-api.crt
	bundle=$anchor
	update=true
fi
# The bundle lacks the certificate's second line, which has the serial number, if an earlier update was interrupted.
if replace "$anchor" "$ca" || { [ -n "$ca" ] && ! grep -qsF "$(sed -n 2p "$anchor")" "$bundle"; }; then
	$update >/dev/null || say "$update failed; AWS clients will not trust the cloud until it succeeds"
fi

variables=
if [ -n "$endpoint" ]; then
	variables="AWS_ENDPOINT_URL=$endpoint AWS_REGION=$region AWS_DEFAULT_REGION=$region"
	variables="$variables AWS_CA_BUNDLE=$bundle NODE_EXTRA_CA_CERTS=$anchor"
	if [ "$bundle" != "$anchor" ]; then
		variables="$variables REQUESTS_CA_BUNDLE=$bundle"
	else
		say "this image has no CA store. AWS SDKs trust the cloud through AWS_CA_BUNDLE;" \
			"for other HTTPS clients, install the package ca-certificates and reboot."
	fi
fi

own=$(sed "/^$begin\$/,/^$end\$/d" /etc/environment 2>/dev/null || true)
manager=$(systemctl show-environment 2>/dev/null || true)
newline='
'
lines=
exports=
for variable in $variables; do
	name=${variable%%=*}
	if printf '%s\n' "$own" | grep -Eq "^(export )?$name="; then
		continue
	fi
	lines=$lines$variable$newline
	exports="${exports}export $name=\"\${$name-${variable#*=}}\"$newline"
	if [ -n "$manager" ] && ! printf '%s\n' "$manager" | grep -q "^$name="; then
		systemctl set-environment "$variable"
	fi
done
block=${lines:+$begin$newline$lines$end}
if [ -n "$own" ] && [ -n "$block" ]; then
	own=$own$newline
fi
if [ "$(cat /etc/environment 2>/dev/null)" != "$own$block" ]; then
	printf '%s\n' "$own$block" >/etc/environment
fi
replace "$profile" "${exports%"$newline"}" || true
replace "$exported" "${lines%"$newline"}" || true
