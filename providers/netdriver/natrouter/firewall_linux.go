package natrouter

import (
	"encoding/binary"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
)

// installFirewall lets sandboxes open connections through the uplink, translated to its address, and forwards nothing
// else. It must be called in the router's namespace.
func installFirewall(uplink int) error {
	conn, err := nftables.New()
	if err != nil {
		return err
	}
	table := conn.AddTable(&nftables.Table{Family: nftables.TableFamilyIPv4, Name: "spinifex"})
	forward := conn.AddChain(&nftables.Chain{
		Table:    table,
		Name:     "forward",
		Type:     nftables.ChainTypeFilter,
		Hooknum:  nftables.ChainHookForward,
		Priority: nftables.ChainPriorityFilter,
		Policy:   new(nftables.ChainPolicyDrop),
	})
	translate := conn.AddChain(&nftables.Chain{
		Table:    table,
		Name:     "translate",
		Type:     nftables.ChainTypeNAT,
		Hooknum:  nftables.ChainHookPostrouting,
		Priority: nftables.ChainPriorityNATSource,
	})
	add := func(chain *nftables.Chain, action expr.Any, matches ...[]expr.Any) {
		var all []expr.Any
		for _, match := range matches {
			all = append(all, match...)
		}
		conn.AddRule(&nftables.Rule{Table: table, Chain: chain, Exprs: append(all, action)})
	}
	accept := &expr.Verdict{Kind: expr.VerdictAccept}
	toUplink := matchDevice(expr.MetaKeyOIF, expr.CmpOpEq, uplink)
	fromSandbox := matchDevice(expr.MetaKeyIIF, expr.CmpOpNeq, uplink)
	add(forward, accept, matchState(expr.CtStateBitESTABLISHED|expr.CtStateBitRELATED))
	add(forward, accept, fromSandbox, toUplink, matchState(expr.CtStateBitNEW))
	add(translate, &expr.Masq{}, toUplink)
	return conn.Flush()
}

func matchDevice(key expr.MetaKey, op expr.CmpOp, index int) []expr.Any {
	return []expr.Any{
		&expr.Meta{Key: key, Register: 1},
		&expr.Cmp{Op: op, Register: 1, Data: binary.NativeEndian.AppendUint32(nil, uint32(index))},
	}
}

// matchState matches connections in any of the states.
func matchState(states uint32) []expr.Any {
	none := make([]byte, 4)
	mask := binary.NativeEndian.AppendUint32(nil, states)
	return []expr.Any{
		&expr.Ct{Key: expr.CtKeySTATE, Register: 1},
		&expr.Bitwise{SourceRegister: 1, DestRegister: 1, Len: 4, Mask: mask, Xor: none},
		&expr.Cmp{Op: expr.CmpOpNeq, Register: 1, Data: none},
	}
}
