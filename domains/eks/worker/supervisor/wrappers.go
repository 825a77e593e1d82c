package supervisor

import _ "embed" // for the scripts

// wrapperDir has scripts that fit programs to a user namespace. Each says why.
const wrapperDir = configDir + "wrappers"

var (
	//go:embed runc.sh
	runcWrapper string
	//go:embed nft.sh
	nftWrapper string
)

func installWrappers(dir string) error {
	return writeFiles(map[string]string{dir + "/runc": runcWrapper, dir + "/nft": nftWrapper}, 0o755)
}
