/** Counts calls of etcd's API, under the metrics' names and labels of etcd's own server. */
import type { Count, Observe } from "../../runtime/ports.ts";
import { calls } from "./api.ts";
import { streams } from "./streams.ts";

/** gRPC's status codes, by number from 0. */
const codeNames = [
  ...["OK", "Canceled", "Unknown", "InvalidArgument", "DeadlineExceeded", "NotFound"],
  ...["AlreadyExists", "PermissionDenied", "ResourceExhausted", "FailedPrecondition", "Aborted"],
  ...["OutOfRange", "Unimplemented", "Internal", "Unavailable", "DataLoss", "Unauthenticated"],
] as const;
export const canceled = codeNames.indexOf("Canceled");

/** The streaming methods in which the client sends only one message. All other `streams` are bidirectional. */
const serverStreams = new Set([
  "etcdserverpb.KV/RangeStream",
  "etcdserverpb.Maintenance/Snapshot",
  "v3electionpb.Election/Observe",
  "grpc.health.v1.Health/Watch",
]);

const labelsByPath = new Map(
  [...Object.keys(calls), ...Object.keys(streams)].map((path) => {
    const [grpc_service = "", grpc_method = ""] = path.split("/");
    const streaming = serverStreams.has(path) ? "server_stream" : "bidi_stream";
    const grpc_type = Object.hasOwn(calls, path) ? "unary" : streaming;
    const labels = { grpc_type, grpc_service, grpc_method };
    return [path, { labels, succeeded: { ...labels, grpc_code: "OK" } }];
  }),
);

type Meters = { readonly count: Count; readonly observe: Observe };

/** Dashboards subtract the finished calls from the started ones, so both metrics must exist from the start. */
export function initializeCallMetrics({ count }: Pick<Meters, "count">): void {
  for (const { labels, succeeded } of labelsByPath.values()) {
    count("grpc_server_started_total", labels, 0);
    count("grpc_server_handled_total", succeeded, 0);
  }
}

/**
 * Counts the start of a call.
 * @returns a function that records the call's end with its status code; repeated calls of it are ignored
 */
export function countCall({ count, observe }: Meters, path: string): (code: number) => void {
  const methodLabels = labelsByPath.get(path);
  // Unknown methods are not counted, because anybody could otherwise create any number of labels.
  if (methodLabels === undefined) return () => undefined;
  const { labels, succeeded } = methodLabels;
  const startedMs = performance.now();
  let isCounted = false;
  count("grpc_server_started_total", labels);
  return (code) => {
    if (isCounted) return;
    isCounted = true;
    const endLabels =
      code === 0 ? succeeded : { ...labels, grpc_code: codeNames[code] ?? "Unknown" };
    count("grpc_server_handled_total", endLabels);
    observe("grpc_server_handling_seconds", (performance.now() - startedMs) / 1_000, labels);
  };
}
