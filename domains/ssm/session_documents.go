package ssm

import (
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/mulgadc/spinifex/domains/ssm/sessionapi"
	"github.com/mulgadc/spinifex/foundation/aws"
	api "github.com/mulgadc/spinifex/foundation/aws/api/ssm"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
)

const (
	// shellDocument is what AWS runs for a session that names no document.
	shellDocument      = "SSM-SessionManagerRunShell"
	portDocument       = "AWS-StartPortForwardingSession"
	remotePortDocument = "AWS-StartPortForwardingSessionToRemoteHost"

	loginShell = `cd; test -x /bin/bash && exec /bin/bash -l; exec /bin/sh -l`
)

var hostName = regexp.MustCompile(`^[A-Za-z0-9_][A-Za-z0-9_.-]{0,253}$`)

// documentARN has no account for a document that AWS owns.
func documentARN(call *aws.Call, name string) string {
	if name == shellDocument {
		return ownARN(call, "document/"+name)
	}
	return aws.ARN{Service: signingName, Region: call.Region, Resource: "document/" + name}.String()
}

// namedDocument returns the document that a request names by name or ARN, or "" if it names no known one.
func namedDocument(call *aws.Call, in *api.StartSessionRequest) string {
	given := resource.Value(in.DocumentName)
	for _, name := range []string{shellDocument, portDocument, remotePortDocument} {
		if given == name || given == documentARN(call, name) {
			return name
		}
	}
	return ""
}

// sessionTicket returns what the request's document does.
func sessionTicket(call *aws.Call, in *api.StartSessionRequest) (sessionapi.Ticket, error) {
	ticket := sessionapi.Ticket{Account: call.Account, Machine: *in.Target, UserID: call.UserID}
	var err error
	switch document := namedDocument(call, in); {
	case document == portDocument, document == remotePortDocument:
		ticket.Forward, err = parseForward(document, in.Parameters)
	case document == "" && in.DocumentName != nil:
		err = aws.Errorf(api.CodeInvalidDocument, "Document %s does not exist. Use %s, %s or %s.",
			*in.DocumentName, shellDocument, portDocument, remotePortDocument)
	case len(in.Parameters) > 0:
		err = aws.Errorf("ValidationException", "The document %s takes no parameters.", shellDocument)
	default:
		ticket.Args = []string{"/bin/sh", "-c", loginShell}
	}
	return ticket, err
}

func invalidParameters(format string, args ...any) error {
	return aws.Errorf("InvalidParameters", format, args...)
}

func parseForward(document string, parameters map[string][]string) (*sessionapi.Forward, error) {
	values := map[string]string{"portNumber": "80", "localPortNumber": "0"} // AWS's defaults
	if document == remotePortDocument {
		values["host"] = ""
	}
	for name, given := range parameters {
		if _, known := values[name]; !known {
			return nil, invalidParameters("The document %s has no parameter %s. It takes %s.", document,
				resource.Clip(name), strings.Join(slices.Sorted(maps.Keys(values)), ", "))
		}
		if len(given) != 1 {
			return nil, invalidParameters("The parameter %s takes exactly one value.", name)
		}
		values[name] = given[0]
	}
	port, err := strconv.ParseUint(values["portNumber"], 10, 16)
	if err != nil || port == 0 {
		return nil, invalidParameters("The parameter portNumber must be a number from 1 to 65535.")
	}
	localPort, err := strconv.ParseUint(values["localPortNumber"], 10, 16)
	if err != nil {
		return nil, invalidParameters("The parameter localPortNumber must be a number from 0 to 65535.")
	}
	host := values["host"]
	address, err := netip.ParseAddr(host)
	isAddress := err == nil && address.Zone() == ""
	if document == remotePortDocument && !isAddress && !hostName.MatchString(host) {
		return nil, invalidParameters("The parameter host must be a host name or an IP address, without a port.")
	}
	return &sessionapi.Forward{Host: host, Port: int(port), LocalPort: int(localPort)}, nil
}
