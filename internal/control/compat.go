package control

// RemovedTokens is the prefix of the keys of tombstones. New code uses RevokedTokenKey and RevokedTokenID.
const RemovedTokens = string(revokedTokens)
