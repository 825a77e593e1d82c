from scenario import MODEL, REGION, check, mask, role, run, setup
from shorthand import sweep


def masked(arn):
    mask(arn.rpartition("/")[2], "id")
    return arn


admin = setup("bedrock")
tags = [{"key": "env", "value": "prod"}]
source = {"copyFrom": f"arn:aws:bedrock:{REGION}::foundation-model/{MODEL}"}
created = admin.create_inference_profile(inferenceProfileName="team", modelSource=source, tags=tags)
profile = masked(created["inferenceProfileArn"])
created = admin.create_provisioned_model_throughput(provisionedModelName="pin", modelId=MODEL, modelUnits=1, tags=tags)
throughput = masked(created["provisionedModelArn"])
words = {"wordsConfig": [{"text": "secret"}]}
created = admin.create_guardrail(
    name="words", blockedInputMessaging="no", blockedOutputsMessaging="no", wordPolicyConfig=words, tags=tags
)
guardrail = masked(created["guardrailArn"])

members = {
    "modelId": MODEL,
    "modelIdentifier": MODEL,
    "modelSource": source,
    "inferenceProfileIdentifier": profile,
    "provisionedModelId": "pin",
    "guardrailIdentifier": guardrail,
    "loggingConfig": {"cloudWatchConfig": {"logGroupName": "x", "roleArn": role("logger", "bedrock.amazonaws.com")}},
    "tags": [{"key": "team", "value": "blue"}],
    "tagKeys": ["team"],
}
sweep(check("bedrock"), members, lambda name: not name.endswith("Resource"))
for arn in profile, throughput, guardrail:
    sweep(check("bedrock"), members | {"resourceARN": arn}, lambda name: name.endswith("Resource"))

# The guardrail has no such version, so each call fails after its authorization and needs no engine.
runtime = run("bedrock-runtime")
guard = {"guardrailIdentifier": guardrail, "guardrailVersion": "7"}
members = guard | {"guardrailConfig": guard, "modelId": MODEL, "content": [], "input": {"invokeModel": {"body": "x"}}}
sweep(runtime, members, may_fail=True)
for model in profile, throughput:
    members["modelId"] = model
    sweep(runtime, members | {"serviceTier": "flex"}, lambda name: "Invoke" in name, may_fail=True)
    sweep(runtime, members | {"serviceTier": {"type": "flex"}}, lambda name: "Converse" in name, may_fail=True)
