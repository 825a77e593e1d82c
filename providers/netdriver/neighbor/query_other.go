//go:build !linux

package neighbor

import "errors"

func queryKernel() (Limits, error) { return nil, errors.ErrUnsupported }
