/** etcd's errors, with the same texts, because clients compare them. */
import { restoringReason } from "../backup/progress.ts";
import { recoveringReason } from "../backup/recovery.ts";
import { entryBytesMax, responseBytesMax, scannedKeysMax, sortedKeyWeight } from "../limits.ts";

/** gRPC status codes. @see https://grpc.io/docs/guides/status-codes/ */
export const codes = {
  cancelled: 1,
  unknown: 2,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  alreadyExists: 6,
  permissionDenied: 7,
  resourceExhausted: 8,
  failedPrecondition: 9,
  outOfRange: 11,
  unimplemented: 12,
  internal: 13,
  unavailable: 14,
  unauthenticated: 16,
} as const;

const mebibyte = 1_024 * 1_024;
const responseTooLargeText = `etcdserver: the answer is too large: expected at most ${entryBytesMax / mebibyte} MiB`;

export const errors = {
  emptyKey: ["etcdserver: key is not provided", codes.invalidArgument],
  keyNotFound: ["etcdserver: key not found", codes.invalidArgument],
  valueProvided: ["etcdserver: value is provided", codes.invalidArgument],
  leaseProvided: ["etcdserver: lease is provided", codes.invalidArgument],
  tooManyOps: ["etcdserver: too many operations in txn request", codes.invalidArgument],
  severalRequests: [
    "etcdserver: an operation has several requests: expected one; give each an operation of its own",
    codes.invalidArgument,
  ],
  duplicateKey: ["etcdserver: duplicate key given in txn request", codes.invalidArgument],
  compacted: ["etcdserver: mvcc: required revision has been compacted", codes.outOfRange],
  futureRevision: ["etcdserver: mvcc: required revision is a future revision", codes.outOfRange],
  leaseNotFound: ["etcdserver: requested lease not found", codes.notFound],
  leaseExists: ["etcdserver: lease already exists", codes.failedPrecondition],
  leaseTtlTooLarge: ["etcdserver: too large lease TTL", codes.outOfRange],
  lockLost: ["mutex: session is expired", codes.unknown],
  /** Not in etcd. */
  entryWithdrawn: [
    "etcdserver: another call with the same lease has left the queue, which ends this one too: call again",
    codes.unavailable,
  ],
  notElected: ["election: not leader", codes.unknown],
  nobodyElected: ["election: no leader", codes.unknown],
  leaderMissing: ['"leader" field must be provided', codes.unknown],
  deadline: ["context deadline exceeded", codes.deadlineExceeded],
  /** Not in etcd. */
  contractDecides: [
    "the membership contract decides who is a member: see `dstack-cluster join` and `leave`",
    codes.unimplemented,
  ],
  downgradeFormat: ["etcdserver: wrong downgrade target version format", codes.invalidArgument],
  downgradeTarget: ["etcdserver: invalid downgrade target version", codes.invalidArgument],
  noDowngrade: ["etcdserver: no inflight downgrade job", codes.failedPrecondition],
  /** Not in etcd. */
  downgradeByMember: [
    "etcdserver: there is no downgrade to enable: start the members with the earlier release, one by one",
    codes.failedPrecondition,
  ],
  /** Not in etcd. */
  corruptAlarm: [
    "etcdserver: the alarm CORRUPT cannot be raised: expected NOSPACE; members compare their state automatically",
    codes.invalidArgument,
  ],
  notLeader: ["etcdserver: not leader", codes.failedPrecondition],
  badTransferee: ["etcdserver: bad leader transferee", codes.failedPrecondition],
  transferTimeout: [
    "etcdserver: request timed out, leader transfer took too long",
    codes.unavailable,
  ],
  rootUserNotExist: ["etcdserver: root user does not exist", codes.failedPrecondition],
  rootRoleNotExist: ["etcdserver: root user does not have root role", codes.failedPrecondition],
  userExists: ["etcdserver: user name already exists", codes.failedPrecondition],
  userEmpty: ["etcdserver: user name is empty", codes.invalidArgument],
  userNotFound: ["etcdserver: user name not found", codes.failedPrecondition],
  roleExists: ["etcdserver: role name already exists", codes.failedPrecondition],
  roleNotFound: ["etcdserver: role name not found", codes.failedPrecondition],
  roleEmpty: ["etcdserver: role name is empty", codes.invalidArgument],
  roleNotGranted: ["etcdserver: role is not granted to the user", codes.failedPrecondition],
  permissionNotGranted: [
    "etcdserver: permission is not granted to the role",
    codes.failedPrecondition,
  ],
  authFailed: [
    "etcdserver: authentication failed, invalid user ID or password",
    codes.invalidArgument,
  ],
  /** Not in etcd. */
  hashedPassword: [
    "etcdserver: hashedPassword is not supported: expected the password itself, in the field password",
    codes.invalidArgument,
  ],
  authNotEnabled: ["etcdserver: authentication is not enabled", codes.failedPrecondition],
  invalidToken: ["etcdserver: invalid auth token", codes.unauthenticated],
  /** Not in etcd. Clients reopen the stream, with a new token if they can get one. */
  tokenEnded: ["etcdserver: the stream's auth token has ended", codes.unavailable],
  /** Not in etcd. */
  rolesExpired: [
    "etcdserver: this member or its leader has not read the chain for too long, so it cannot confirm the roles that the contract grants: use another member, or restore its RPC endpoints",
    codes.unavailable,
  ],
  invalidManagement: ["etcdserver: invalid auth management", codes.invalidArgument],
  /** Not in etcd, so no client compares it. */
  keptEnabled: [
    "etcdserver: invalid auth management: the members' ROOT_PASSWORD keeps permissions on",
    codes.failedPrecondition,
  ],
  permissionDenied: ["etcdserver: permission denied", codes.permissionDenied],
  /** Not in etcd. */
  guardedKey: [
    "etcdserver: permission denied: this key is written by its service alone",
    codes.permissionDenied,
  ],
  requestTooLarge: ["etcdserver: request is too large", codes.invalidArgument],
  /** Refers to the size of the writes, which may be far larger than the request, because a deletion lists each key. */
  writesTooLarge: [
    `etcdserver: request is too large: it would write more than ${entryBytesMax / mebibyte} MiB; change or delete fewer keys at a time`,
    codes.invalidArgument,
  ],
  noMessage: ["the call ended before its message", codes.internal],
  responseTooLarge: [
    `${responseTooLargeText}; read by range requests, outside of transactions`,
    codes.resourceExhausted,
  ],
  deletedTooLarge: [
    `${responseTooLargeText} of deleted keys and values; delete fewer at a time, or without prev_kv`,
    codes.resourceExhausted,
  ],
  /** Not in etcd. */
  tooManyKeys: [
    `etcdserver: a transaction that writes may look at ${scannedKeysMax} keys, by all its guards and ranges together, and sort ${scannedKeysMax / sortedKeyWeight}; read them in one that does not write, and guard what was read by its revision`,
    codes.resourceExhausted,
  ],
  rangeTooLarge: [
    `etcdserver: the answer is too large: expected at most ${responseBytesMax / mebibyte} MiB; ask for fewer keys at a time, by a limit`,
    codes.resourceExhausted,
  ],
  streamSorted: ["RangeStream does not support custom sort orders", codes.unimplemented],
  streamFiltered: ["RangeStream does not support revision filters", codes.unimplemented],
  unknownService: ["unknown service", codes.notFound],
  compressed: ["grpc: compressed messages are not supported", codes.unimplemented],
  noSpace: ["etcdserver: mvcc: database space exceeded", codes.resourceExhausted],
  /** Not in etcd. */
  beingDropped: ["etcdserver: the owner's data are being dropped", codes.failedPrecondition],
  /** Not in etcd. */
  privateUnavailable: [
    "etcdserver: private state is not available yet: expected a leader that has raised the cluster version, and no earlier keys under dstack-cluster/.private/",
    codes.unavailable,
  ],
  /** Not in etcd. */
  reservedLeaseId: [
    "etcdserver: lease ids that begin with 0x7f5052 are reserved: expected another id, or 0 for a random one",
    codes.invalidArgument,
  ],
  /** Not in etcd. */
  foreignLease: [
    "etcdserver: permission denied: a private key needs a lease that its own app was granted",
    codes.permissionDenied,
  ],
  /** Not in etcd. */
  nearlyPrivate: [
    "etcdserver: permission denied: the key only resembles a private one of this app: expected it to begin exactly with dstack-cluster/.private/apps/APP_ID/, without a slash in front; or run the sidecar with --namespace, and give the program no prefix",
    codes.permissionDenied,
  ],
  /** Not in etcd. */
  namespaceWithoutApp: [
    "etcdserver: permission denied: a namespace belongs to the app that the sidecar has signed in: expected no other user's token",
    codes.permissionDenied,
  ],
  /** Not in etcd. */
  outsideNamespace: [
    "etcdserver: permission denied: this call concerns the whole cluster, not the app's namespace: send it through `connect` without --namespace",
    codes.permissionDenied,
  ],
  tooManyRequests: ["etcdserver: too many requests", codes.resourceExhausted],
  /** Not in etcd. */
  noAnswerRoom: [
    "etcdserver: too many requests: timed out waiting behind other large responses; retry, or request fewer keys with a limit",
    codes.resourceExhausted,
  ],
  /** Not in etcd. */
  noStreamRoom: [
    "etcdserver: too many requests: this member has no memory left for watches and other streams; close some, or use another member",
    codes.resourceExhausted,
  ],
  /** Not in etcd, like the next five. Only after `anchorUnconfirmed` may the call have run. */
  anchorInvalid: ["etcdserver: invalid header Anchored", codes.invalidArgument],
  anchorDenied: [
    "etcdserver: permission denied: only an app may send the header Anchored; call through its sidecar",
    codes.permissionDenied,
  ],
  anchorUnsupported: ["etcdserver: this cluster cannot anchor the call", codes.failedPrecondition],
  anchorExhausted: ["etcdserver: too many anchored calls", codes.resourceExhausted],
  anchorUnavailable: ["etcdserver: this member cannot anchor the call now", codes.unavailable],
  anchorUnconfirmed: [
    "etcdserver: no anchor has confirmed the call, so its outcome is unknown",
    codes.deadlineExceeded,
  ],
  noLeader: ["etcdserver: no leader", codes.unavailable],
  timeout: ["etcdserver: request timed out", codes.unavailable],
  /** Not in etcd. */
  recovering: [`etcdserver: ${recoveringReason}`, codes.unavailable],
  restoring: [`etcdserver: ${restoringReason}`, codes.unavailable],
  stopped: ["etcdserver: server stopped", codes.unavailable],
} as const;

export type EtcdErrorName = keyof typeof errors;

/** Thrown while a request is checked, before anything is written. */
export class EtcdError extends Error {
  override readonly name = "EtcdError";
  readonly kind: EtcdErrorName;
  readonly code: number;

  /** @param detail follows the error's text, after a colon */
  constructor(error: EtcdErrorName, detail?: string) {
    const [text, code] = errors[error];
    super(detail === undefined ? text : `${text}: ${detail}`);
    this.kind = error;
    this.code = code;
  }
}

/** The status code for an error's text. Any text that is not in the table gets the code `internal`. */
export function findStatusCode(text: string): number {
  const known = Object.values(errors);
  const found =
    known.find(([errorText]) => errorText === text) ??
    known.find(([errorText]) => text.startsWith(`${errorText}: `));
  return found?.[1] ?? codes.internal;
}

/** Whether this is an authentication or permission error, as opposed to an error in the request itself. */
export function isDenial({ message }: Error): boolean {
  return [
    errors.permissionDenied,
    errors.guardedKey,
    errors.foreignLease,
    errors.userEmpty,
    errors.rolesExpired,
  ].some(([text]) => text === message);
}
