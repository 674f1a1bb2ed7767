// The answers of the API, as far as the pages use them. Times are RFC 3339, and names have their stored spelling.

/**
 * @typedef {{authorization_url: string, token_url: string, client_id: string, scopes?: string[]}} Provider
 * @typedef {{cluster?: string, relay?: boolean, end_to_end?: boolean, provider?: Provider, operations?: string[],
 *   outcomes?: string[]}} Settings
 * @typedef {{name: string, layers: string[], elsewhere?: boolean}} Environment
 * @typedef {{prefix: string, verbs: string[]}} Rule
 * @typedef {{caller: string, name: string, role?: string, roles?: string[], issuer?: string, binding?: string,
 *   bindings?: string[], rules: Rule[], rights: Right[], expires: ?string, protected?: string[],
 *   temporary?: {role: string, expires: string, reason: string}[]}} Identity
 * @typedef {{verbs: string[], only: string, except?: string[]}} Right
 * @typedef {{id: string, name: string, role?: string, roles?: string[], prefixes: string[], verbs: string[],
 *   expires: ?string, end_to_end?: boolean}} Token
 * @typedef {{name: string, rules: Rule[]}} Role
 * @typedef {{name: string, kind: string, issuer: string}} Issuer
 * @typedef {{name: string, issuer: string, role: string, roles?: string[], audiences: string[],
 *   claims: Record<string, string[]>, variables?: Record<string, string>, expires?: string, reason?: string,
 *   token?: string}} Binding
 *
 * @typedef {{node: string, addr: string, state: string, sealed: boolean, whole: boolean, stalled: boolean,
 *   shards: number, holes: number, lag: number, disk_free_bytes: number, disk_floor_bytes: number, software: string,
 *   must_run: ?string[],
 *   last_backup?: string}} Member
 * @typedef {{kind: string, name: string, nodes?: string[], keepers?: string[], shards: number, costs: string[],
 *   exposes: string[]}} Domain
 * @typedef {{keeper: string, reachable: boolean, holds: boolean}} Keeper
 * @typedef {{id: string, severity: string, text: string, runbook: string, since?: string, next?: string,
 *   caused_by?: string}} Finding
 * @typedef {{node: string, state: string, n: number, k: number, w: number, reachable: number, margin: number,
 *   members: Member[], keepers: Keeper[], log: {available: boolean, brokers: string[]}, partitions: object[],
 *   why: string[], warnings: string[], findings?: Finding[], certificates?: {subject: string, expires: string}[],
 *   backup?: {restorable: string | null}, domains?: Domain[]}} Status
 *
 * @typedef {Record<string, string>} Labels
 * @typedef {{ttl_seconds?: number, max_versions?: number, no_destroy?: boolean}} Limits
 * @typedef {{namespace: string, key: string}} Path
 * @typedef {{author?: string, author_name?: string}} Authored
 * @typedef {Path & {version: number, deleted?: boolean, stolen?: boolean, expires?: string, due?: string,
 *   labels?: Labels, position?: string, changed?: number, last_change?: Authored & {at: string, action: string},
 *   purged?: boolean, fault?: string, former?: Name}} Name
 * @typedef {Path & {version: number, value: string, json?: boolean, expires?: string, ttl_seconds?: number,
 *   due?: string, labels?: Labels, valid_from?: string, position?: string}} Found
 * @typedef {{recorded: boolean, inherits: ?string[]}} Inherits
 * @typedef {Authored & {from: string, before: string, changes: ?{key: string, action: string}[],
 *   inherits?: Inherits}} Entry
 * @typedef {{valid_from: string, valid_to: ?string}} Interval
 * @typedef {{version: number, state: string, intervals: Interval[], author: string, expires?: string,
 *   due?: string, deleted_at?: string}} Version
 * @typedef {{versions: Version[], authors?: Record<string, string>}} History
 * @typedef {{op: string, key: string, value?: string, json?: boolean, expires?: string, if_version?: number,
 *   if_last_version?: number, due?: string, versions?: number[], ignore_missing?: boolean, force?: boolean,
 *   no_expiry?: boolean, metadata?: {labels?: Labels, due?: ?string}, seen?: Path & Partial<Found>}} Operation
 * @typedef {{version: number, unchanged?: boolean, expires?: string, due?: string,
 *   replaced?: {expires?: string, due?: string, moved?: boolean}}} Written
 *
 * @typedef {{last: string, count: number, caller?: string, caller_name?: string, version?: number, mark?: string,
 *   summed?: boolean}} AuditUse
 * @typedef {AuditUse & Partial<Path> & {time: string, operation: string, outcome: string, gateway: string,
 *   address?: string, detail?: string, holders?: string[], before?: string, after?: string}} AuditEvent
 * @typedef {{id: string, name: string, access: "active" | "expired" | "revoked" | "unknown", created: ?string,
 *   admin: boolean, made: ?{kind: string, id: string, name: string}[]}} Caller
 * @typedef {{node: string, kind: "ended" | "lost" | "expired" | "changed" | "silent" | "unrecorded" | "moved",
 *   from: ?string, until: ?string}} AuditGap
 * @typedef {{gaps?: AuditGap[], complete?: boolean, reads_complete?: boolean, silent: ?string[], damaged: ?string[],
 *   reads_complete_since: ?string}} Coverage
 * @typedef {AuditUse & {replica?: string, state?: string, shared?: boolean, token_ended?: boolean}} AuditReader
 * @typedef {Coverage & Record<"behind" | "current" | "ended" | "uncertain", AuditReader[]> &
 *   {verdict: "nobody_behind" | "somebody_behind" | "undecided"}} AuditReaders
 */

/**
 * One visit of a page. The signal ends when the person leaves it.
 * @typedef {{query: Record<string, string>, signal: AbortSignal}} Visit
 */

export {};
