package apiaccess

// MetadataPath is where the metadata service has the Document, below its version. It responds with 404 while guests
// have no API access.
const MetadataPath = "spinifex/api"

// Document tells a guest how to reach the cloud's APIs.
type Document struct {
	URL    string `json:"url"`
	Region string `json:"region"`
	// CA is the name-constrained root certificate, as PEM.
	CA string `json:"ca"`
}
