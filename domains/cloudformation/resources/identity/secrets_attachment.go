package identity

import (
	"context"
	"strings"

	"github.com/mulgadc/spinifex/domains/cloudformation/mapping"
	"github.com/mulgadc/spinifex/domains/cloudformation/provider"
	"github.com/mulgadc/spinifex/foundation/aws/api/rds"
	"github.com/mulgadc/spinifex/foundation/aws/api/secretsmanager"
)

const (
	instanceTarget = "AWS::RDS::DBInstance"
	clusterTarget  = "AWS::RDS::DBCluster"

	noInstance = "DBInstanceNotFound"
	noCluster  = "DBClusterNotFoundFault"

	connectionPart = "database connection in secret "
	// ownDatabase is the key in State.Private of the dbname that the secret had before it was attached.
	ownDatabase = "own dbname"
)

func targetAttachment() mapping.Type {
	attach := mapping.Call{Props: []string{"TargetId", "TargetType"}, Func: attachTarget}
	return ofSecret(mapping.Type{
		Repeatable: true,
		Check: func(p provider.Properties) []string {
			if target, known := p["TargetType"].(string); known && target != instanceTarget && target != clusterTarget {
				return []string{"Property TargetType must be " + instanceTarget + " or " + clusterTarget + "."}
			}
			return nil
		},
		Part: mapping.Part{
			Name:    secretPart(connectionPart),
			Content: "${TargetType} ${TargetId}",
			Reapply: &mapping.Call{Func: attachAgain, Tolerate: []string{noInstance, noCluster}},
		},
		Import:  mapping.Call{Func: findAttachment},
		Read:    mapping.Call{Func: findAttachment},
		Create:  attach,
		Updates: []mapping.Call{attach},
		Delete: mapping.Call{Func: func(ctx context.Context, s *mapping.Step) (any, error) {
			return setConnection(ctx, s, nil)
		}},
	}, "${SecretId}")
}

// findAttachment returns the secret if its value has a connection to the template's database. It returns no member of
// the value, because drift results would show it.
func findAttachment(ctx context.Context, s *mapping.Step) (any, error) {
	secret, err := s.Run(ctx, mapping.Call{In: secretsmanager.GetSecretValueRequest{}})
	if err != nil {
		return nil, err
	}
	member := "dbInstanceIdentifier"
	if s.Properties["TargetType"] == clusterTarget {
		member = "dbClusterIdentifier"
	}
	document := mapping.Document(mapping.Get(secret, "SecretString"))
	if document["engine"] == nil || document["host"] == nil || document["port"] == nil {
		return nil, nil
	}
	attached := mapping.Text(document[member])
	target := s.Text("${TargetId}") // a name or an ARN
	if attached == "" || !strings.EqualFold(attached, target[strings.LastIndexByte(target, ':')+1:]) {
		return nil, nil
	}
	return mapping.Args{"ARN": mapping.Get(secret, "ARN")}, nil
}

func describeInstance(id string) mapping.Call {
	return mapping.Call{
		In: rds.DescribeDBInstancesMessage{DBInstanceIdentifier: &id},
		Result: "DBInstances[0].{engine: Engine, host: Endpoint.Address, port: Endpoint.Port, dbname: DBName, " +
			"dbInstanceIdentifier: DBInstanceIdentifier}",
	}
}

func describeCluster(id string) mapping.Call {
	return mapping.Call{
		In: rds.DescribeDBClustersMessage{DBClusterIdentifier: &id},
		Result: "DBClusters[0].{engine: Engine, host: Endpoint, port: Port, dbname: DatabaseName, " +
			"dbClusterIdentifier: DBClusterIdentifier}",
	}
}

func attachTarget(ctx context.Context, s *mapping.Step) (any, error) {
	describe := describeInstance(s.Text("${TargetId}"))
	if s.Properties["TargetType"] == clusterTarget {
		describe = describeCluster(s.Text("${TargetId}"))
	}
	out, err := s.Run(ctx, describe)
	if err != nil {
		return nil, err
	}
	connection := mapping.Object(out)
	if connection["engine"] == "aurora-postgresql" {
		connection["engine"] = "postgres"
	}
	return setConnection(ctx, s, connection)
}

// attachAgain leaves a value alone that has no room for a connection: the attachment may be about to be removed.
func attachAgain(ctx context.Context, s *mapping.Step) (any, error) {
	value, err := s.Run(ctx, mapping.Call{In: secretsmanager.GetSecretValueRequest{}, Result: "SecretString"})
	if mapping.Document(value) == nil {
		return nil, err
	}
	return attachTarget(ctx, s)
}

// setConnection adds a database's address to a secret, or removes it if connection is nil.
func setConnection(ctx context.Context, s *mapping.Step, connection map[string]any) (any, error) {
	current, err := s.Run(ctx, mapping.Call{In: secretsmanager.GetSecretValueRequest{}})
	if err != nil {
		return nil, err
	}
	document := mapping.Document(mapping.Get(current, "SecretString"))
	if document == nil && connection != nil {
		return nil, provider.Failf("The value of the secret must be a JSON object.")
	}
	before := mapping.Text(document)
	if connection != nil || s.RollingBack {
		if err := resetDatabaseName(ctx, s, document); err != nil {
			return nil, err
		}
	}
	for _, name := range []string{"engine", "host", "port", "dbInstanceIdentifier", "dbClusterIdentifier"} {
		delete(document, name)
	}
	for name, value := range connection {
		if value != nil {
			document[name] = value
		}
	}
	after := mapping.Text(document)
	if after == before {
		return current, nil
	}
	return s.Run(ctx, mapping.Call{In: secretsmanager.PutSecretValueRequest{SecretString: &after}})
}

// resetDatabaseName removes a dbname that came from the attached database, because the next one may have none.
func resetDatabaseName(ctx context.Context, s *mapping.Step, document map[string]any) error {
	name := mapping.Text(document["dbname"])
	var describe mapping.Call
	switch {
	case name == "":
		return nil
	case document["dbInstanceIdentifier"] != nil:
		describe = describeInstance(mapping.Text(document["dbInstanceIdentifier"]))
	case document["dbClusterIdentifier"] != nil:
		describe = describeCluster(mapping.Text(document["dbClusterIdentifier"]))
	default:
		s.State.Private[ownDatabase] = name
		return nil
	}
	describe.Tolerate = []string{noInstance, noCluster, "AccessDenied"}
	attached, err := s.Run(ctx, describe)
	if err != nil || mapping.Get(attached, "dbname") != name {
		return err
	}
	delete(document, "dbname")
	if own := s.State.Private[ownDatabase]; own != "" {
		document["dbname"] = own
	}
	return nil
}
