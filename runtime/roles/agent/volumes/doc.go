// Package volumes is the part of the agent that keeps the node's volumes: it hands their files to machines, takes
// their snapshots, and gives them up to other nodes.
//
// # Where a volume is
//
// Its record says so: in a file on one node, or in the object store. A node that needs a volume of another sets Moving.
// That node uploads the file once no machine holds it, and then one write makes the upload the volume's content. The
// first node restores it, and one write makes its file the content. Whenever a process is killed, the record names a
// complete copy.
//
// # Who may write
//
// A machine holds the claim "volumes.<name>" from before its file is prepared until the guest has let go of it. The
// record's Holder is set within that time, in the same write that checks where the volume is.
//
// # Replicated volumes
//
// A replicated volume is an image in the Ceph pool, and takes no claim. An attachment is a sequence of record changes,
// each conditional on the Epoch of the first: it names the holder, then a new image if there is none, then the address
// of the Ceph client. Only after the last does anything write to the image. The address leaves the record only after
// its process has exited or it has been blocklisted. Images and their snapshots get names that are never reused, and
// count only once a record names them, so the late steps of a frozen node leave nothing but garbage.
//
// Work on a volume that is not attached falls to one of the reachable nodes, chosen by a hash of its name. It is safe
// if two nodes do it at once.
//
// # Encryption
//
// An encrypted volume is open only while its record names a holder. Its passphrase comes from a daemon and stays in
// memory. Snapshots and moves copy the ciphertext, and need no passphrase.
package volumes
