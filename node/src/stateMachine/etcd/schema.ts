/**
 * etcd's messages, version 3, with the names and numbers that its clients use.
 *
 * @see https://etcd.io/docs/v3.7/dev-guide/api_reference_v3/
 */
import {
  bool,
  bytes,
  choice,
  choices,
  int,
  int64,
  list,
  type Message,
  message,
  nested,
  oneOf,
  repeatedNested,
  text,
  uint64,
  type ValueOf,
} from "./message.ts";

export const header = message({
  cluster_id: uint64(1),
  member_id: uint64(2),
  revision: int(3),
  raft_term: int(4),
});

/** A header with only a revision. The member that responds adds its own fields. */
export function createHeader(revision: number): Header {
  return { cluster_id: 0n, member_id: 0n, revision, raft_term: 0 };
}

const headerField = { header: nested(1, () => header) };
const emptyMessage = message({});
const headerOnly = message(headerField);

// ── Keys

export const keyValue = message({
  key: bytes(1),
  create_revision: int(2),
  mod_revision: int(3),
  version: int(4),
  value: bytes(5),
  lease: int64(6),
});
const keyValues = (number: number) => repeatedNested(number, () => keyValue);

export const rangeRequest = message({
  key: bytes(1),
  range_end: bytes(2),
  limit: int(3),
  revision: int(4),
  sort_order: oneOf(5, ["NONE", "ASCEND", "DESCEND"]),
  sort_target: oneOf(6, ["KEY", "VERSION", "CREATE", "MOD", "VALUE"]),
  serializable: bool(7),
  keys_only: bool(8),
  count_only: bool(9),
  min_mod_revision: int(10),
  max_mod_revision: int(11),
  min_create_revision: int(12),
  max_create_revision: int(13),
});
export const rangeResponse = message({
  ...headerField,
  kvs: keyValues(2),
  more: bool(3),
  count: int(4),
});
export const rangeStreamResponse = message({ range_response: nested(1, () => rangeResponse) });
export const putRequest = message({
  key: bytes(1),
  value: bytes(2),
  lease: int64(3),
  prev_kv: bool(4),
  ignore_value: bool(5),
  ignore_lease: bool(6),
});
export const putResponse = message({ ...headerField, prev_kv: nested(2, () => keyValue) });
export const deleteRangeRequest = message({ key: bytes(1), range_end: bytes(2), prev_kv: bool(3) });
export const deleteRangeResponse = message({
  ...headerField,
  deleted: int(2),
  prev_kvs: keyValues(3),
});

export const compare = message({
  result: oneOf(1, ["EQUAL", "GREATER", "LESS", "NOT_EQUAL"]),
  target: oneOf(2, ["VERSION", "CREATE", "MOD", "VALUE", "LEASE"]),
  key: bytes(3),
  version: choice(4, "int"),
  create_revision: choice(5, "int"),
  mod_revision: choice(6, "int"),
  value: choice(7, "bytes"),
  lease: choice(8, "int64"),
  range_end: bytes(64),
});

export type RequestOp = {
  readonly request_range: RangeRequest | null;
  readonly request_put: PutRequest | null;
  readonly request_delete_range: DeleteRangeRequest | null;
  readonly request_txn: TxnRequest | null;
};
export type TxnRequest = {
  readonly compare: readonly Compare[];
  readonly success: readonly RequestOp[];
  readonly failure: readonly RequestOp[];
};
export const requestOp: Message<RequestOp> = message({
  request_range: nested(1, () => rangeRequest),
  request_put: nested(2, () => putRequest),
  request_delete_range: nested(3, () => deleteRangeRequest),
  request_txn: nested(4, () => txnRequest),
});
export const txnRequest: Message<TxnRequest> = message({
  compare: repeatedNested(1, () => compare),
  success: repeatedNested(2, () => requestOp),
  failure: repeatedNested(3, () => requestOp),
});

export type ResponseOp = {
  readonly response_range: RangeResponse | null;
  readonly response_put: PutResponse | null;
  readonly response_delete_range: DeleteRangeResponse | null;
  readonly response_txn: TxnResponse | null;
};
export type TxnResponse = {
  readonly header: Header | null;
  readonly succeeded: boolean;
  readonly responses: readonly ResponseOp[];
};
export const responseOp: Message<ResponseOp> = message({
  response_range: nested(1, () => rangeResponse),
  response_put: nested(2, () => putResponse),
  response_delete_range: nested(3, () => deleteRangeResponse),
  response_txn: nested(4, () => txnResponse),
});
export const txnResponse: Message<TxnResponse> = message({
  ...headerField,
  succeeded: bool(2),
  responses: repeatedNested(3, () => responseOp),
});

export const compactionRequest = message({ revision: int(1), physical: bool(2) });
export const compactionResponse = headerOnly;

// ── Watches

const event = message({
  type: oneOf(1, ["PUT", "DELETE"]),
  kv: nested(2, () => keyValue),
  prev_kv: nested(3, () => keyValue),
});
export const watchCreateRequest = message({
  key: bytes(1),
  range_end: bytes(2),
  start_revision: int(3),
  progress_notify: bool(4),
  filters: choices(5, ["NOPUT", "NODELETE"]),
  prev_kv: bool(6),
  watch_id: int(7),
  fragment: bool(8),
});
export const watchRequest = message({
  create_request: nested(1, () => watchCreateRequest),
  cancel_request: nested(2, () => watchCancelRequest),
  progress_request: nested(3, () => emptyMessage),
});
const watchCancelRequest = message({ watch_id: int(1) });
export const watchResponse = message({
  ...headerField,
  watch_id: int(2),
  created: bool(3),
  canceled: bool(4),
  compact_revision: int(5),
  cancel_reason: text(6),
  fragment: bool(7),
  events: repeatedNested(11, () => event),
});

// ── Leases

export const leaseGrantRequest = message({ TTL: int(1), ID: int64(2) });
export const leaseGrantResponse = message({
  ...headerField,
  ID: int64(2),
  TTL: int(3),
  error: text(4),
});
export const leaseRevokeRequest = message({ ID: int64(1) });
export const leaseRevokeResponse = headerOnly;
/** The revoke response used between members. It also reports whether the lease has keys left to delete. */
export const revocation = message({ ...headerField, more: bool(2) });
export const leaseKeepAliveRequest = message({ ID: int64(1) });
export const leaseKeepAliveResponse = message({ ...headerField, ID: int64(2), TTL: int(3) });
export const leaseTimeToLiveRequest = message({ ID: int64(1), keys: bool(2) });
export const leaseTimeToLiveResponse = message({
  ...headerField,
  ID: int64(2),
  TTL: int(3),
  grantedTTL: int(4),
  keys: list(5, "bytes"),
});
export const leaseLeasesRequest = emptyMessage;
const leaseStatus = message({ ID: int64(1) });
export const leaseLeasesResponse = message({
  ...headerField,
  leases: repeatedNested(2, () => leaseStatus),
});

// ── Members and maintenance

export const member = message({
  ID: uint64(1),
  name: text(2),
  peerURLs: list(3, "string"),
  clientURLs: list(4, "string"),
  isLearner: bool(5),
});
export const memberListRequest = emptyMessage;
export const memberListResponse = message({
  ...headerField,
  members: repeatedNested(2, () => member),
});
/** The content is ignored, as all such requests are refused. */
export const memberChangeRequest = emptyMessage;
export const memberChangeResponse = headerOnly;

const alarms = ["NONE", "NOSPACE", "CORRUPT"] as const;
export const alarmRequest = message({
  action: oneOf(1, ["GET", "ACTIVATE", "DEACTIVATE"]),
  memberID: uint64(2),
  alarm: oneOf(3, alarms),
});
const alarmMember = message({ memberID: uint64(1), alarm: oneOf(2, alarms) });
export const alarmResponse = message({
  ...headerField,
  alarms: repeatedNested(2, () => alarmMember),
});
export const statusRequest = emptyMessage;
const downgradeInfo = message({ enabled: bool(1), targetVersion: text(2) });
export const statusResponse = message({
  ...headerField,
  version: text(2),
  dbSize: int(3),
  leader: uint64(4),
  raftIndex: int(5),
  raftTerm: int(6),
  raftAppliedIndex: int(7),
  errors: list(8, "string"),
  dbSizeInUse: int(9),
  isLearner: bool(10),
  storageVersion: text(11),
  dbSizeQuota: int(12),
  downgradeInfo: nested(13, () => downgradeInfo),
});
export const defragmentRequest = emptyMessage;
export const defragmentResponse = headerOnly;

// ── Users, roles and permissions

const userAddOptions = message({ no_password: bool(1) });
export const permission = message({
  permType: oneOf(1, ["READ", "WRITE", "READWRITE"]),
  key: bytes(2),
  range_end: bytes(3),
});
const permissions = (number: number) => repeatedNested(number, () => permission);
export const authStatusRequest = emptyMessage;
export const authStatusResponse = message({
  ...headerField,
  enabled: bool(2),
  authRevision: int(3),
});
export const authenticateRequest = message({ name: text(1), password: text(2) });
export const authenticateResponse = message({ ...headerField, token: text(2) });
export const userAddRequest = message({
  name: text(1),
  password: text(2),
  options: nested(3, () => userAddOptions),
});
export const userNameRequest = message({ name: text(1) });
export const userGetResponse = message({ ...headerField, roles: list(2, "string") });
export const userListResponse = message({ ...headerField, users: list(2, "string") });
export const userPasswordRequest = message({
  name: text(1),
  password: text(2),
  /** Refused at the member that receives it, so it is never in a command. */
  hashedPassword: text(3),
});
export const userGrantRoleRequest = message({ user: text(1), role: text(2) });
export const userRevokeRoleRequest = message({ name: text(1), role: text(2) });
export const roleAddRequest = message({ name: text(1) });
export const roleRequest = message({ role: text(1) });
export const roleGetResponse = message({ ...headerField, perm: permissions(2) });
export const roleListResponse = message({ ...headerField, roles: list(2, "string") });
export const roleGrantPermissionRequest = message({
  name: text(1),
  perm: nested(2, () => permission),
});
export const roleRevokePermissionRequest = message({
  role: text(1),
  key: bytes(2),
  range_end: bytes(3),
});
/** Not in etcd: gives the leader the secret for signing tokens. */
export const authSecretCommand = message({ secret: bytes(1) });
export const emptyRequest = emptyMessage;
export const headerResponse = headerOnly;

export type Header = ValueOf<typeof header>;
export type KeyValue = ValueOf<typeof keyValue>;
export type RangeRequest = ValueOf<typeof rangeRequest>;
export type RangeResponse = ValueOf<typeof rangeResponse>;
export type RangeStreamResponse = ValueOf<typeof rangeStreamResponse>;
export type PutRequest = ValueOf<typeof putRequest>;
export type PutResponse = ValueOf<typeof putResponse>;
export type DeleteRangeRequest = ValueOf<typeof deleteRangeRequest>;
export type DeleteRangeResponse = ValueOf<typeof deleteRangeResponse>;
export type Compare = ValueOf<typeof compare>;
export type Event = ValueOf<typeof event>;
export type WatchCreateRequest = ValueOf<typeof watchCreateRequest>;
export type WatchResponse = ValueOf<typeof watchResponse>;
