# The tutorial's application answers at its URL. The test has taken the two scripts from the manual.

# Terraform would hash and start its provider for every command, which takes minutes under emulation. So one provider
# serves all commands. It starts with the first, when the tutorial has set the environment.
terraform() {
  if [ -z "${TF_REATTACH_PROVIDERS:-}" ]; then
    /srv/bin/terraform-provider-aws -debug >/run/provider 2>/dev/null </dev/null &
    provider=$!
    await grep -q TF_REATTACH_PROVIDERS= /run/provider
    TF_REATTACH_PROVIDERS=$(grep -o '{.*}' /run/provider | jq -c '{"hashicorp/aws": .[]}')
    export TF_REATTACH_PROVIDERS
  fi
  CHECKPOINT_DISABLE=1 /srv/bin/terraform "$@"
}

source tutorial-deploy.sh < <(yes yes)

remember url "$(terraform output -raw url)"
remember balancer "$(terraform output -raw load_balancer)"
spinifex ca --acm >/srv/acm.pem
await application health
source /srv/tutorial-use.sh >/run/note.json
test "$(curl -fsS "$(jq -r .link /run/note.json)")" = 'Buy milk'
kill "$provider"
spinifex doctor
touch /run/reboot-now
