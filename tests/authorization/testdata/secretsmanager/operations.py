import io
import zipfile

from scenario import ACCOUNT, REGION, check, mask, role, run, setup
from shorthand import call_each, served

key = mask(setup("kms").create_key()["KeyMetadata"]["KeyId"], "key")
setup("kms").create_alias(AliasName="alias/app", TargetKeyId=key)
arn = setup("secretsmanager").create_secret(Name="db", SecretString="v", Tags=[{"Key": "env", "Value": "prod"}])["ARN"]
mask(arn[-6:], "suffix")

code = io.BytesIO()
with zipfile.ZipFile(code, "w") as archive:
    archive.writestr("bootstrap", "")
function = setup("lambda").create_function(
    FunctionName="rotate",
    Runtime="provided.al2023",
    Handler="bootstrap",
    Role=role("rotate", "lambda.amazonaws.com"),
    Code={"ZipFile": code.getvalue()},
)["FunctionArn"]
setup("lambda").add_permission(
    FunctionName="rotate", StatementId="s", Action="lambda:InvokeFunction", Principal="secretsmanager.amazonaws.com"
)
setup("secretsmanager").rotate_secret(
    SecretId=arn, RotationLambdaARN=function, RotationRules={"AutomaticallyAfterDays": 30}, RotateImmediately=False
)

call_each(
    check("secretsmanager"),
    served("secretsmanager"),
    SecretId="db",
    Name="new",
    Description="orders",
    KmsKeyId="alias/app",
    Tags=[{"Key": "team", "Value": "red"}],
    TagKeys=["env"],
    VersionId="1" * 32,
    VersionStage="AWSPREVIOUS",
    ResourcePolicy="{}",
    BlockPublicPolicy=True,
    RecoveryWindowInDays=7,
    ForceOverwriteReplicaSecret=True,
    RotationLambdaARN=f"arn:aws:lambda:{REGION}:{ACCOUNT}:function:next",
    RotationRules={"AutomaticallyAfterDays": 30},
)
defaults = ["CreateSecret", "UpdateSecret", "GetSecretValue", "DeleteSecret", "RotateSecret"]
call_each(check("secretsmanager"), defaults, SecretId=arn, Name="new")
check("secretsmanager").delete_secret(SecretId=arn, ForceDeleteWithoutRecovery=True)
check("secretsmanager").validate_resource_policy(ResourcePolicy="{}")
run("secretsmanager").batch_get_secret_value(Filters=[{"Key": "name", "Values": ["db"]}])
