package instances

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"regexp"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go/service/ssm"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/mulgadc/spinifex/internal/machinelab"
)

const (
	portDocument       = "AWS-StartPortForwardingSession"
	remotePortDocument = "AWS-StartPortForwardingSessionToRemoteHost"
)

var openedPort = regexp.MustCompile(`Port (\d+) opened`)

// tunnel is a port forwarding session of AWS's plugin.
type tunnel struct {
	*client
	session *string
	address string
}

func (u *user) awaitScreen(c *client, text string) {
	u.t.Helper()
	machinelab.Await(u.t, func() (bool, string) { return c.screen.Count(text) > 0, c.screen.String() })
}

func (u *user) awaitTunnel(c *client) *tunnel {
	u.awaitScreen(c, "Waiting for connections")
	return &tunnel{client: c, address: "localhost:" + openedPort.FindStringSubmatch(c.screen.String())[1]}
}

// forwardTo opens a tunnel through an instance to port 7 of a host.
func (u *user) forwardTo(instance, host string) *tunnel {
	started, err := ssm.New(u.node.CheckedSession(u.t, "ssm")).StartSession(&ssm.StartSessionInput{
		Target: &instance, DocumentName: new(remotePortDocument),
		Parameters: map[string][]*string{"host": {&host}, "portNumber": {new("7")}},
	})
	require.NoError(u.t, err)
	response, err := json.Marshal(started)
	require.NoError(u.t, err)
	tun := u.awaitTunnel(u.connect("session-manager-plugin", string(response), "us-east-1", "StartSession", "",
		`{"Target":"`+instance+`"}`, u.node.Endpoint()))
	tun.session = started.SessionId
	return tun
}

// echo sends random bytes over a new connection, and fails unless they come back.
func (tun *tunnel) echo(size int, patience time.Duration) error {
	conn, err := net.Dial("tcp", tun.address)
	if err != nil {
		return err
	}
	defer conn.Close()
	return exchange(conn, size, patience)
}

func exchange(conn net.Conn, size int, patience time.Duration) error {
	_ = conn.SetDeadline(time.Now().Add(patience))
	sent, received := make([]byte, size), make([]byte, size)
	_, _ = rand.Read(sent)
	sent = bytes.ReplaceAll(sent, []byte("\n"), []byte("n")) // the plugin alters a message that is one line feed
	go func() { _, _ = conn.Write(sent) }()
	if _, err := io.ReadFull(conn, received); err != nil {
		return err
	}
	if !bytes.Equal(sent, received) {
		return fmt.Errorf("the echo of %d bytes differs", size)
	}
	return nil
}

// forwarding reaches a port of a bastion, and through it a server that only its security group admits.
func forwarding(u *user) {
	t := u.t
	group := element("groupId", u.do("ec2 CreateSecurityGroup GroupName=db GroupDescription=db"))
	bastion := element("instanceId", u.do(u.launch("")))
	launched := u.do(u.launch("SecurityGroupId.1=" + group))
	server := element("instanceId", launched)
	u.booted(bastion)
	u.booted(server)
	const listen = "setsid nc -ll -p 7 -e cat </dev/null >/dev/null 2>&1 & until netstat -ltn | grep :7; do :; done"
	machinelab.Shell(t, u.node, server, listen)

	own := u.awaitTunnel(u.connect("aws", "--endpoint-url", u.node.Endpoint(), "ssm", "start-session",
		"--target", bastion, "--document-name", portDocument, "--parameters", "portNumber=7"))
	require.Error(t, own.echo(1, machinelab.Patience))
	u.awaitScreen(own.client, "Connection to destination port failed")
	machinelab.Shell(t, u.node, bastion, listen)
	// They are opened in turn, because nc has a backlog of 2, beyond which the kernel may reset a connection.
	var open []net.Conn
	for range 8 {
		conn, err := net.Dial("tcp", own.address)
		require.NoError(t, err)
		defer conn.Close()
		require.NoError(t, exchange(conn, 1, machinelab.Patience))
		open = append(open, conn)
	}
	var connections sync.WaitGroup
	for _, conn := range open {
		connections.Go(func() { assert.NoError(t, exchange(conn, 128<<10, machinelab.Patience)) })
	}
	connections.Wait()

	remote := u.forwardTo(bastion, element("privateDnsName", launched))
	require.Error(t, remote.echo(1, time.Second), "the server's security group admits nobody yet")
	u.do("ec2 AuthorizeSecurityGroupIngress IpPermissions.1.IpProtocol=tcp IpPermissions.1.FromPort=7 " +
		"IpPermissions.1.ToPort=7 IpPermissions.1.Groups.1.GroupName=default GroupId=" + group)
	machinelab.Await(t, func() (bool, string) {
		err := remote.echo(4096, 5*time.Second)
		return err == nil, fmt.Sprint(err, remote.screen.String())
	})
	_, err := ssm.New(u.node.Session()).TerminateSession(&ssm.TerminateSessionInput{SessionId: remote.session})
	require.NoError(t, err)
	require.NoError(t, remote.Wait(), remote.screen.String())
	assert.Contains(t, remote.screen.String(), "the session was terminated")

	refusals := map[string]string{"typo.test": "cannot find the host", "127.0.0.1": "use " + portDocument}
	for host, want := range refusals {
		bad := u.forwardTo(bastion, host)
		require.Error(t, bad.echo(1, machinelab.Patience))
		u.awaitScreen(bad.client, want)
	}
	u.role("developer", `"AWS":"`+u.node.Account+`"`, "AdministratorAccess")
	forwardingPolicy(u, bastion, "Bool")
	forwardingPolicy(u, bastion, "BoolIfExists")
	u.do("ec2 TerminateInstances InstanceId.1=" + bastion + " InstanceId.2=" + server)
	u.settle()
}

// forwardingPolicy allows one document, and so neither the other nor a shell.
func forwardingPolicy(u *user, instance, operator string) {
	sessions := sessionsWith(u, "arn:aws:ssm:*::document/"+portDocument, operator)
	_, err := sessions.StartSession(&ssm.StartSessionInput{Target: &instance, DocumentName: new(portDocument)})
	assert.NoError(u.t, err)
	for _, document := range []*string{new(remotePortDocument), new("SSM-SessionManagerRunShell"), nil} {
		_, err := sessions.StartSession(&ssm.StartSessionInput{Target: &instance, DocumentName: document})
		assert.ErrorContains(u.t, err, "AccessDenied", operator)
	}

	shell := sessionsWith(u, "arn:aws:ssm:*:*:document/SSM-SessionManagerRunShell", operator)
	_, err = shell.StartSession(&ssm.StartSessionInput{Target: &instance})
	assert.NoError(u.t, err, "a caller who may use the shell's document need not name it")
}

// sessionsWith returns a client that may use one document, under the condition ssm:SessionDocumentAccessCheck.
func sessionsWith(u *user, documentARN, operator string) *ssm.SSM {
	body := u.do("sts AssumeRole RoleSessionName=ada RoleArn=arn:aws:iam::" + u.node.Account + ":role/developer " +
		`Policy={"Version":"2012-10-17","Statement":{"Effect":"Allow","Action":"ssm:StartSession",` +
		`"Resource":["arn:aws:ec2:*:*:instance/*","` + documentARN + `"],` +
		`"Condition":{"` + operator + `":{"ssm:SessionDocumentAccessCheck":"true"}}}}`)
	ada := u.as(element("AccessKeyId", body), element("SecretAccessKey", body), element("SessionToken", body))
	return ssm.New(ada.node.Session())
}
