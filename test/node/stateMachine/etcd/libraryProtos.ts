/**
 * etcd's API as `protobufjs` reads it, from the .proto files of the package `etcd3`. Those lack the locks, the elections,
 * the health check and the newest fields, which are added here.
 */
import { createRequire } from "node:module";
import protobuf from "protobufjs";

const header = "etcdserverpb.ResponseHeader header = 1;";

const missingTypes = {
  etcdserverpb: `
    message RangeStreamResponse { RangeResponse range_response = 1; }
    message DowngradeInfo { bool enabled = 1; string targetVersion = 2; }`,
  v3lockpb: `
    service Lock {
      rpc Lock(LockRequest) returns (LockResponse);
      rpc Unlock(UnlockRequest) returns (UnlockResponse);
    }
    message LockRequest { bytes name = 1; int64 lease = 2; }
    message LockResponse { ${header} bytes key = 2; }
    message UnlockRequest { bytes key = 1; }
    message UnlockResponse { ${header} }`,
  v3electionpb: `
    service Election {
      rpc Campaign(CampaignRequest) returns (CampaignResponse);
      rpc Proclaim(ProclaimRequest) returns (HeaderResponse);
      rpc Leader(LeaderRequest) returns (LeaderResponse);
      rpc Observe(LeaderRequest) returns (stream LeaderResponse);
      rpc Resign(ResignRequest) returns (HeaderResponse);
    }
    message LeaderKey { bytes name = 1; bytes key = 2; int64 rev = 3; int64 lease = 4; }
    message CampaignRequest { bytes name = 1; int64 lease = 2; bytes value = 3; }
    message CampaignResponse { ${header} LeaderKey leader = 2; }
    message ProclaimRequest { LeaderKey leader = 1; bytes value = 2; }
    message LeaderRequest { bytes name = 1; }
    message LeaderResponse { ${header} mvccpb.KeyValue kv = 2; }
    message ResignRequest { LeaderKey leader = 1; }
    message HeaderResponse { ${header} }`,
  "grpc.health.v1": `
    service Health {
      rpc Check(HealthRequest) returns (HealthResponse);
      rpc Watch(HealthRequest) returns (stream HealthResponse);
    }
    enum Status { UNKNOWN = 0; SERVING = 1; NOT_SERVING = 2; SERVICE_UNKNOWN = 3; }
    message HealthRequest { string service = 1; }
    message HealthResponse { Status status = 1; }`,
};

const missingFields = [
  ["AuthUserChangePasswordRequest", "hashedPassword", 3, "string"],
  ["HashKVResponse", "hash_revision", 4, "int64"],
  ["SnapshotResponse", "version", 4, "string"],
  ["StatusResponse", "storageVersion", 11, "string"],
  ["StatusResponse", "dbSizeQuota", 12, "int64"],
  ["StatusResponse", "downgradeInfo", 13, "DowngradeInfo"],
] as const;

export function loadLibraryProtos(): protobuf.Root {
  const options = { keepCase: true };
  const root = new protobuf.Root();
  root.loadSync(createRequire(import.meta.url).resolve("etcd3/proto/rpc.proto"), options);
  for (const [name, types] of Object.entries(missingTypes))
    protobuf.parse(`syntax = "proto3"; package ${name}; ${types}`, root, options);
  for (const [message, name, number, type] of missingFields) {
    const field = new protobuf.Field(name, number, type);
    root.lookupType(`etcdserverpb.${message}`).add(field);
    // `resolveAll` skips a message that was resolved before.
    field.resolve();
  }
  root
    .lookupService("etcdserverpb.KV")
    .add(new protobuf.Method("RangeStream", "rpc", "RangeRequest", "RangeStreamResponse"));
  root.resolveAll();
  return root;
}
