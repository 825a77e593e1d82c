from scenario import ACCOUNT, REGION, check, client, denied, mask, setup, user
from shorthand import allow, call_each, deny, served

kms = setup("kms")
key = kms.create_key(MultiRegion=True, Tags=[{"TagKey": "env", "TagValue": "prod"}])["KeyMetadata"]["KeyId"]
mask(key, "key")
kms.create_alias(AliasName="alias/app", TargetKeyId=key)
context = {"app": "orders"}
root = f"arn:aws:iam::{ACCOUNT}:root"
grant = {
    "GranteePrincipal": root,
    "RetiringPrincipal": root,
    "Operations": ["Decrypt"],
    "Constraints": {"EncryptionContextSubset": context},
}

by_alias = ("Encrypt", "Decrypt", "ReEncrypt", "Generate", "Sign", "Verify", "Derive", "DescribeKey", "GetPublicKey")
call_each(
    check("kms"),
    [name for name in served("kms") if name.startswith(by_alias)],
    **dict.fromkeys(["KeyId", "SourceKeyId", "DestinationKeyId"], "alias/app"),
    **dict.fromkeys(["EncryptionContext", "SourceEncryptionContext", "DestinationEncryptionContext"], context),
    **dict.fromkeys(["Plaintext", "CiphertextBlob", "Message", "Signature", "Mac", "PublicKey"], b"data"),
    KeyPairSpec="RSA_2048",
    SigningAlgorithm="ECDSA_SHA_256",
    MacAlgorithm="HMAC_SHA_256",
    KeyAgreementAlgorithm="ECDH",
)
call_each(
    check("kms"),
    [name for name in served("kms") if not name.startswith(by_alias)],
    **grant,
    GrantId=kms.create_grant(KeyId=key, **grant)["GrantId"],
    KeyId=key,
    TargetKeyId=key,
    AliasName="alias/app",
    MultiRegion=True,
    Description="orders",
    Policy="{}",
    Tags=[{"TagKey": "team", "TagValue": "red"}],
    TagKeys=["env"],
    WrappingAlgorithm="RSAES_OAEP_SHA_256",
    WrappingKeySpec="RSA_2048",
    ImportToken=b"token",
    EncryptedKeyMaterial=b"material",
    ValidTo="2100-01-01T00:00:00Z",
)
check("kms").create_grant(KeyId=key, GranteePrincipal=ACCOUNT, RetiringPrincipal=ACCOUNT, Operations=["Decrypt"])

via_secrets = {"StringEquals": {"kms:ViaService": f"secretsmanager.{REGION}.amazonaws.com"}}
caller = user(allow("*"), deny("kms:*", "*", via_secrets))
client("kms", **caller).generate_data_key(KeyId=key, KeySpec="AES_256")
denied(client("secretsmanager", **caller).create_secret, Name="db", SecretString="v", KmsKeyId=key)
