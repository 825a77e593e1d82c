package instance

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"

	"github.com/mulgadc/spinifex/domains/ec2/ec2api"
	"github.com/mulgadc/spinifex/foundation/aws"
	"github.com/mulgadc/spinifex/foundation/aws/resource"
	"github.com/mulgadc/spinifex/foundation/state/records"
)

// maxUserData is AWS's limit in bytes, before base64 encoding.
const maxUserData = 16 << 10

func decodeUserData(encoded *string) ([]byte, error) {
	data, err := base64.StdEncoding.DecodeString(resource.Value(encoded))
	if err != nil {
		return nil, aws.Errorf("InvalidUserData.Malformed", "Invalid BASE64 encoding of user data.")
	}
	return data, checkUserData(data)
}

func checkUserData(data []byte) error {
	if len(data) <= maxUserData {
		return nil
	}
	hint := ""
	if len(data)-bytes.Count(data, []byte("\r\n")) <= maxUserData {
		hint = " It would fit without its Windows line endings (CRLF)."
	}
	return aws.Errorf("InvalidParameterValue", "User data is limited to %d bytes; this has %d.%s", maxUserData,
		len(data), hint)
}

// putUserData stores user data unmodified and returns its ID, or "" if the data is empty.
func (c *change) putUserData(data []byte) string {
	if len(data) == 0 {
		return ""
	}
	sum := sha256.Sum256(data)
	id := hex.EncodeToString(sum[:])
	if records.Find[ec2api.UserData](c.Records, id) == nil {
		c.Put(&ec2api.UserData{Head: resource.Head{Account: c.Call.Account, ID: id, Created: c.Now}, Data: data})
	}
	return id
}

// dropUserData deletes user data unless an instance still has it.
func (c *change) dropUserData(id string) {
	data := records.Find[ec2api.UserData](c.Records, id)
	if data != nil && records.First(c.Records, func(i *ec2api.Instance) bool { return i.UserData == id }) == nil {
		c.Delete(data)
	}
}
