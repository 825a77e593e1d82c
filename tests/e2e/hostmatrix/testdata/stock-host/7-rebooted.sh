# After a plain reboot, everything returns with its data and without a command.
journalctl --boot -1 -u spinifex | grep 'machines halted.* count=[1-9]'

await application '' -o /run/notes.json
test "$(curl -fsS "$(jq -r '.[0].link' /run/notes.json)")" = 'Buy milk'
await running "$instance"
test "$(spinifex machines exec "$instance" -- cat /note)" = 'written before the reboot'
await reaches_outside
test "$(invoke python '{"mib": 8}')" = 8
await spinifex doctor
