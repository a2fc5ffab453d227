/** Reads the header `Anchored`. A request that has it is either held or refused, and never served as usual. */
import type { IncomingMessage } from "node:http";
import { recoveriesMax } from "../../../framework/anchored.ts";
import { EtcdError } from "../../../stateMachine/etcd/errors.ts";
import { findHeader, type Headers } from "../../http2/hpack.ts";
import { RequestError } from "../../message/problem.ts";

export const anchoredHeader = "anchored";
const keyCalls: ReadonlySet<string> = new Set(
  ["Range", "Put", "DeleteRange", "Txn"].map((name) => `etcdserverpb.KV/${name}`),
);
const wrongCall = "expected it only on a range, put, delete or transaction of etcd's API";

/** @returns the number of recoveries that the caller accepts; null without the header */
export function parseAnchored(text: string | undefined, path: string): number | EtcdError | null {
  if (text === undefined) return null;
  if (!keyCalls.has(path)) return new EtcdError("anchorInvalid", wrongCall);
  if (/^(0|[1-9]\d*)$/.test(text) && Number(text) <= recoveriesMax) return Number(text);
  const expected = `expected one number from 0 to ${recoveriesMax}: how many of the owner's recoveries the app accepts, usually 0`;
  return new EtcdError("anchorInvalid", expected);
}

/** Repeated headers are joined, and so refused. */
export function findGrpcAnchored(headers: Headers): string | undefined {
  if (findHeader(headers, anchoredHeader) === undefined) return undefined;
  return headers.flatMap(([name, value]) => (name === anchoredHeader ? value : [])).join();
}

/** Clients of etcd's JSON gateway put a prefix before the names of metadata. */
export function findHttpAnchored({ headers }: IncomingMessage): string | undefined {
  const { [anchoredHeader]: plain, "grpc-metadata-anchored": prefixed } = headers;
  if (plain === undefined && prefixed === undefined) return undefined;
  return [plain ?? [], prefixed ?? []].flat().join();
}

/** For routes outside of etcd's API. */
export function refuseAnchored(request: IncomingMessage): RequestError | null {
  if (findHttpAnchored(request) === undefined) return null;
  return new RequestError(
    { code: "request.invalid", name: "Anchored" },
    `the header Anchored: ${wrongCall}`,
  );
}
