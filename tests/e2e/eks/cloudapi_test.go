package eks

import "testing"

// testCloudAPI runs a pod without an identity, as an ordinary user on a read-only root file system.
func testCloudAPI(t *testing.T, c *cluster) {
	s := newSpace(t, c, "cloud-api")
	const script = `echo "settings $AWS_ENDPOINT_URL $AWS_REGION"
		for url in $AWS_ENDPOINT_URL https://sts.us-east-1.amazonaws.com; do
			until answer=$(probe get $url); do sleep 1; done
			case $answer in *Missing*) echo "reached $url" ;; esac
		done`
	const restricted = "securityContext: {runAsUser: 1000, readOnlyRootFilesystem: true}, "
	pod := s.create("Pod", "client", podSpec("restartPolicy: Never", restricted+running(script)))
	s.reads(pod+"/log", `\Asettings https://api.us-east-1.spinifex.internal us-east-1$`)
	s.reads(pod+"/log", "^reached https://api.us-east-1.spinifex.internal$")
	s.reads(pod+"/log", "^reached https://sts.us-east-1.amazonaws.com$")
}
