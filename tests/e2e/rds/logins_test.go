package rds

import (
	"encoding/json"
	"fmt"
	"strings"

	"github.com/aws/aws-sdk-go/aws/credentials"
	"github.com/aws/aws-sdk-go/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go/service/iam"
	"github.com/aws/aws-sdk-go/service/kms"
	"github.com/aws/aws-sdk-go/service/rds/rdsutils"
	"github.com/aws/aws-sdk-go/service/secretsmanager"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/domains/machines/machinesapi"
	"github.com/mulgadc/spinifex/internal/machinelab"
	"github.com/mulgadc/spinifex/internal/rdslab"
)

// logins covers managed passwords, IAM tokens and logs, and ends with the deletion of the account.
func logins(u *user) {
	secretKey := u.Call(kms.New(u.Node.Session()), "CreateKey").Get("KeyMetadata.Arn")
	created := u.Do(`%s MasterUserPassword= ManageMasterUserPassword=true BackupRetentionPeriod=0 `+
		`MasterUserSecretKmsKeyId=`+secretKey+` `+
		`EnableIAMDatabaseAuthentication=true EnableCloudwatchLogsExports=["postgresql"]`, rdslab.Creation("shop"))
	secret := created.Get("DBInstance.MasterUserSecret.SecretArn")
	t, db := u.T, u.Available("shop")
	require.Equal(t, u.Instance("shop", "MasterUserSecret.SecretArn"), secret)
	described := u.Call(secretsmanager.New(u.Node.Session()), "DescribeSecret SecretId=%s", secret)
	assert.Equal(t, secretKey, described.Get("KmsKeyId"))
	managed := func() rdslab.Endpoint {
		var login struct{ Username, Password string }
		text := u.Call(secretsmanager.New(u.Node.Session()), "GetSecretValue SecretId=%s", secret).Get("SecretString")
		require.NoError(t, json.Unmarshal([]byte(text), &login))
		return db.As(login.Username, login.Password)
	}
	old := managed()
	old.SQL("CREATE USER reader PASSWORD 'unused' IN ROLE rds_iam; CREATE USER writer IN ROLE rds_iam")
	old.Refused("permission denied", "ALTER SYSTEM SET fsync = off")
	u.Do("ModifyDBInstance DBInstanceIdentifier=shop RotateMasterUserPassword=true ApplyImmediately=true")
	u.Await("shop", "available")
	old.Refused("password authentication failed", "SELECT 1")
	old = managed()
	old.SQL("SELECT 1")

	secrets := secretsmanager.New(u.Node.Session())
	version := u.Call(secrets, "RotateSecret SecretId=%s", secret).Get("VersionId")
	machinelab.Await(t, func() (bool, string) {
		current := u.Call(secrets, "GetSecretValue SecretId=%s", secret).Get("VersionId")
		return current == version, "the current version is " + current
	})
	u.Await("shop", "available")
	old.Refused("password authentication failed", "SELECT 1")
	managed().SQL("SELECT 1")

	token := u.Node.AWS("rds", "generate-db-auth-token", "--hostname", db.Host, "--port", db.Port, "--username", "writer")
	assert.Equal(t, "writer", db.As("writer", strings.TrimSpace(token.Stdout)).SQL("SELECT current_user"))
	keys := userWith(u, `{"Effect":"Allow","Action":"rds-db:connect","Resource":"arn:aws:rds-db:*:*:dbuser:`+
		u.Instance("shop", "DbiResourceId")+`/reader"}`)
	sign := func(host, name string, keys *credentials.Credentials) string {
		token, err := rdsutils.BuildAuthToken(host+":"+db.Port, "us-east-1", name, keys)
		require.NoError(t, err)
		return token
	}
	good := sign(db.Host, "reader", keys)
	db.As("reader", good).SQL("SELECT 1")
	for why, login := range map[string]rdslab.Endpoint{
		"not allowed": db.As("writer", sign(db.Host, "writer", keys)), "another user's": db.As("writer", good),
		"another host's": db.As("reader", sign("x"+db.Host, "reader", keys)), "a password": db.As("reader", "unused"),
		"altered":           db.As("reader", strings.Replace(good, "Expires=900", "Expires=899", 1)),
		"another account's": db.As("reader", sign(db.Host, "reader", u.Lab.Nodes[0].Session().Config.Credentials)),
	} {
		login.Refused("authentication failed", "SELECT 1 -- "+why)
	}

	var log string
	for _, file := range strings.Fields(u.Do("DescribeDBLogFiles DBInstanceIdentifier=shop").Get("join(' ', *[].LogFileName)")) {
		log += u.Do("DownloadDBLogFilePortion DBInstanceIdentifier=shop Marker=0 LogFileName=%s", file).Get("LogFileData")
	}
	assert.Contains(t, log, "ALTER SYSTEM SET fsync")
	assert.NotRegexp(t, old.Password+"|X-Amz-Signature", log+u.Lab.Nodes[0].Log())
	u.Refused("DBLogFileNotFoundFault", "DownloadDBLogFilePortion DBInstanceIdentifier=shop LogFileName=../rds.sent")
	machinelab.Await(t, func() (bool, string) {
		found, err := u.Try(cloudwatchlogs.New(u.Node.Session()), "FilterLogEvents LogGroupName=/aws/rds/instance/shop/postgresql")
		return strings.Contains(found.Get("Events[].Message"), "ALTER SYSTEM SET fsync"), fmt.Sprint(err)
	})

	u.Do("StopDBInstance DBInstanceIdentifier=shop DBSnapshotIdentifier=parked")
	u.Await("shop", "stopped")
	assert.Empty(t, u.Servers())
	assert.Equal(t, "[available]", u.Do("DescribeDBSnapshots").Get("DBSnapshots[].Status"))
	u.Do("StartDBInstance DBInstanceIdentifier=shop")
	machine := u.Available("shop").Machine().Spec.Name
	db.As("reader", good).SQL("SELECT 1")

	removal := u.Node.Spinifex("account", "delete", u.Node.Account, "--yes")
	require.Zero(t, removal.Status, removal.Stderr)
	machinelab.Await(t, func() (bool, string) {
		state := machinelab.Machines(t, u.Node)[machine].State
		return (state == machinesapi.Terminated || state == "") && db.Resolve() == "", string(state)
	})
}

// userWith returns the keys of an IAM user whose policy has those statements.
func userWith(u *user, statements string) *credentials.Credentials {
	identities := iam.New(u.Node.Session())
	u.Call(identities, "CreateUser UserName=app")
	u.Call(identities, `PutUserPolicy UserName=app PolicyName=p PolicyDocument={"Version":"2012-10-17","Statement":[%s]}`, statements)
	key := u.Call(identities, "CreateAccessKey UserName=app")
	return credentials.NewStaticCredentials(key.Get("AccessKey.AccessKeyId"), key.Get("AccessKey.SecretAccessKey"), "")
}
