# The tutorial's application answers at its URL. The test has taken the two scripts from the manual.
export TF_CLI_CONFIG_FILE=/srv/terraformrc PATH=$PATH:/srv/bin
source tutorial-deploy.sh < <(yes yes)

remember url "$(terraform output -raw url)"
remember balancer "$(terraform output -raw load_balancer)"
spinifex ca --acm >/srv/acm.pem
await application health
source /srv/tutorial-use.sh >/run/note.json
test "$(curl -fsS "$(jq -r .link /run/note.json)")" = 'Buy milk'
spinifex doctor
touch /run/reboot-now
