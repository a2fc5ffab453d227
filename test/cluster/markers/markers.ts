/** The markers, one for each place that a user can write to, and the search for them. */
import { hash } from "node:crypto";
import { leaseRevokeRequest } from "../../../node/src/stateMachine/etcd/schema.ts";
import { encodeText } from "../../../node/src/stateMachine/etcd/wire.ts";

/** The cluster stores these, and root may read them. */
export const storedNames = [
  "keyName",
  "value",
  "largeValue",
  "oldValue",
  "deletedKeyName",
  "leaseId",
  "lockName",
  "electionName",
  "electionValue",
  "userName",
  "roleName",
  "grantedPrefix",
  "rowId",
  "row",
  "queryString",
  "publicRowId",
  "publicRow",
  "provableRowId",
  "provableRow",
  "serviceApiKey",
  "anonymousBody",
  "effectError",
  "exception",
  "flagName",
  "upload",
  "jobCommand",
  "containerCommand",
] as const;

/** Not even root may read these. */
export const sealedNames = [
  "password",
  "idempotencyKey",
  "anonymousIdempotencyKey",
  "privateKeyName",
  "privateValue",
  "privateLockName",
  "privateRowId",
  "privateRow",
  "indexedRowId",
  "indexedValue",
  "jobSecret",
  "composeVariable",
  "rpcKey",
] as const;

/** Root may come across these, but no route has to return them. */
const passingNames = [
  "response",
  "requestId",
  "userAgent",
  "unknownPath",
  "refusedKeyName",
  "timerInput",
  "timerError",
  "effectInput",
  "npmToken",
] as const;

const names = [...storedNames, ...sealedNames, ...passingNames];
export type MarkerName = (typeof names)[number];

/** Lower-case letters and digits fit every kind of name. A lease's id has eight bytes. */
export const markers = Object.fromEntries(
  names.map((name) => [name, `m${hash("sha256", name).slice(0, name === "leaseId" ? 7 : 11)}`]),
) as Readonly<Record<MarkerName, string>>;

/** The id whose bytes are the marker, as JSON has it. */
export const leaseId = String(Buffer.from(markers.leaseId).readBigInt64BE());

/** The same id as gRPC has it, without the field's tag. */
const leaseIdVarint = encodeText(leaseRevokeRequest, { ID: BigInt(leaseId) }).slice(1);

/** Finds markers that are plain, or inside up to two layers of hex, base64 and URL encoding. */
export function findMarkers(text: string): readonly MarkerName[] {
  const once = decodeRuns(text);
  const all = [text, once, decodeRuns(once)].join("\n");
  const hasLeaseId = all.includes(leaseId) || all.includes(leaseIdVarint);
  return names.filter((name) => all.includes(markers[name]) || (name === "leaseId" && hasLeaseId));
}

/** A run may begin with characters that are not part of the encoded text, so it is decoded at every alignment. */
function decodeRuns(text: string): string {
  const decode = (run: RegExp, encoding: BufferEncoding, offsets: readonly number[]) =>
    (text.match(run) ?? []).flatMap((found) =>
      offsets.map((offset) => Buffer.from(found.slice(offset), encoding).toString("latin1")),
    );
  const unescaped = text.replaceAll(/%([0-9a-f]{2})/gi, (_, digits: string) =>
    Buffer.from(digits, "hex").toString("latin1"),
  );
  return [
    ...decode(/[0-9a-f]{16,}/gi, "hex", [0, 1]),
    ...decode(/[\w+/-]{11,}/g, "base64", [0, 1, 2, 3]),
    unescaped === text ? "" : unescaped,
  ].join("\n");
}

/** A marker that somebody has received. */
export type Sighting = {
  readonly marker: MarkerName;
  readonly caller: string;
  /** A route as it is declared, a command or a file. */
  readonly place: string;
};

/** A marker that the request had is an echo, and no sighting. */
export function listSightings(
  where: Omit<Sighting, "marker">,
  received: string,
  sent = "",
): readonly Sighting[] {
  const echoes = findMarkers(sent);
  return findMarkers(received)
    .filter((marker) => !echoes.includes(marker))
    .map((marker) => ({ marker, ...where }));
}
