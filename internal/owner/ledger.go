package owner

// LedgerPortPrefix begins the next hop of an entry in the route ledger that names a port with an address pair for a whole
// cluster CIDR. Releases without allow-cluster-cidr ignore such an entry, so a rollback does not remove the pair.
const LedgerPortPrefix = "port:"
