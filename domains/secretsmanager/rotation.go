package secretsmanager

// LeaseKey elects the node that rotates secrets.
const LeaseKey = "secrets.rotate"
