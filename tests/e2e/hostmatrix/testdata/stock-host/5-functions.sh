# Functions of the built-in runtimes answer, and are stopped at their memory limit.
spinifex images prepare --from images.tar.zst

trust='{"Statement": [{"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"Service": "lambda.amazonaws.com"}}]}'
role=$(iam 'CreateRole&RoleName=functions' --data-urlencode "AssumeRolePolicyDocument=$trust" | grep -oP '<Arn>\K[^<]+')

cat >index.py <<'PYTHON'
def handler(event, context):
    return len(b"x" * (event["mib"] << 20)) >> 20
PYTHON
echo 'exports.handler = async (event) => Buffer.alloc(event.mib << 20, 1).length >> 20' >index.js
python3 -m zipfile -c code.zip index.py index.js

for runtime in python3.13 nodejs24.x; do
  name=${runtime%%[0-9]*}
  await lambda '' -d "{\"FunctionName\": \"$name\", \"Runtime\": \"$runtime\", \"Handler\": \"index.handler\",
    \"Role\": \"$role\", \"MemorySize\": 128, \"Timeout\": 300, \"Code\": {\"ZipFile\": \"$(base64 -w0 code.zip)\"}}"
  test "$(invoke "$name" '{"mib": 8}')" = 8
  test "$(invoke "$name" '{"mib": 256}' | jq -r .errorType)" = Runtime.OutOfMemory
  test "$(invoke "$name" '{"mib": 9}')" = 9

  : a frozen sandbox is thawed for the next invocation
  await eval "find $cgroups -path '*spinifex*' -name cgroup.events -exec grep -l 'frozen 1' {} + | grep ."
  test "$(invoke "$name" '{"mib": 10}')" = 10
done
