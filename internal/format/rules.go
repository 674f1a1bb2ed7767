package format

// Rule is something that holds from one level on. Its value is that level.
type Rule uint32

// Since returns the lowest level that has the rule.
func (r Rule) Since() Level { return Level(r) }

// This is the table of all rules. Up to OldestWritable, they only decide how old records replay.
const (
	Checks         Rule = 2 // A PREPARE may have checks.
	Authors        Rule = 2 // Deletes, undeletes and destroys record their author.
	NoEarlyCommit  Rule = 2 // A COMMIT is void if it precedes the CONFIG of a rebuilt log.
	NoZeroStore    Rule = 2 // A JOIN with the zero store ID is void.
	Stopgap        Rule = 2 // k holders can confirm a checkpoint that a change of members made due.
	RevokedNames   Rule = 2 // A revoked token keeps its name.
	OperatorAdmins Rule = 2 // Only the operator creates admin tokens.

	Overtaken Rule = 3 // A DESTROY may name the last version that its gateway knew, and is rejected after a later one.

	Options Rule = 4 // A PREPARE may have options of operations, the kinds above KEEP, and extended names.
	Policy  Rule = 4 // There are roles, issuers, bindings, and the verbs audit and import.

	Group  Rule = 5 // A GROUP counts.
	Backup Rule = 5 // A token may have the verb backup.

	TrimmedDestroys Rule = 6 // The row of a trimmed version shows that a DESTROY has named it.
	Due             Rule = 6 // A version may have a due date, and a result reports what a write has replaced.
	IfPlain         Rule = 6 // A write may depend on whether its secret is plain.
	IfUnchanged     Rule = 6 // A DELETE or PURGE may require that its secret has not changed, as the purge of a move does.
	Mounts          Rule = 6 // A PREPARE may have a SET_MOUNT.
	Sync            Rule = 6 // An import can continue a secret.
	Protected       Rule = 6 // A CONFIG may have protected prefixes.
	RevokedKeys     Rule = 6 // A revoked token keeps its public key.
	EndToEndTokens  Rule = 6 // A token may be end-to-end.
	SeveralRoles    Rule = 6 // A token or binding may have several roles, and a binding variables and a lease.
	Manage          Rule = 6 // A token may have the verb manage, and a role or binding a name with a prefix.
	Patterns        Rule = 6 // A rule of a role may have keys, wildcards, variables and exceptions.
	NestedIssuers   Rule = 6 // The name of an issuer may have slashes.
	DomainCase      Rule = 6 // A newly stored binding ignores the letter case of the domain in an address.
	KeptPasses      Rule = 6 // Passes survive a binding that widens.
	Logouts         Rule = 6 // Logouts count.

	IfUnchangedAny  Rule = 7 // Every operation on a secret may require that it has not changed.
	Locks           Rule = 7 // A namespace may have no_destroy.
	LimitsSync      Rule = 7 // A SET_LIMITS may have a sync mark.
	Exposure        Rule = 7 // An import may say that a compromised node has exposed its version.
	Gone            Rule = 7 // Rows and results record what became of the secret that had a name.
	Attached        Rule = 7 // Only a purge ends the attachment of a rotation record to its secret.
	EndToEndIssuers Rule = 7 // An issuer may be end-to-end.

	GroupedCheck  Rule = 8 // Each transaction of a GROUP may have one check.
	UpdateCheck   Rule = 8 // An update has a check of the version that it was compared with.
	ShareSetCheck Rule = 8 // A check may name the share set of its version.
	PlainValues   Rule = 8 // A mount may have plain_values.
	Replicas      Rule = 8 // A pass names its replica.

	Audience      Rule = 9 // A cluster may have its own audience, and no binding that of another cluster.
	Events        Rule = 9 // A binding admits only those events of GitHub that insiders trigger, or that it names.
	VerifiedEmail Rule = 9 // No binding goes by an email address that a JWT does not mark as verified.
	Renew         Rule = 9 // There is RENEW, the result of a KEEP has its version's dates, and a batch compares its values.
	GroupedBatch  Rule = 9 // Each transaction of a GROUP may have as many checks as operations.
	Inherits      Rule = 9 // A namespace may record the layers that it inherits from.
	ChildScope    Rule = 9 // A child token may be narrowed to a namespace.
	Temporary     Rule = 9 // A binding may be temporary, and a pass may name groups.
	LongFolds     Rule = 9 // The audit log counts the repeated reads of a busy caller by the day or the week.
	AuditBackups  Rule = 9 // A backup has the node's audit log.
	SharedRows    Rule = 9 // Transactions that a holder stages together share a row of its store.
	History       Rule = 9 // Each setting and CONFIG that takes effect leaves a row in the history of access.
	SafeReads     Rule = 9 // Gateways give no program an incomplete environment, a loader variable or a wrapped value.
	BatchedMoves  Rule = 9 // A transaction may have several purges that record moves.
	CopyDestroys  Rule = 9 // The row of a version that arrived destroyed shows that a DESTROY has named it.
)
