/** Calls every method in the node's tables of etcd's API, over gRPC and through the JSON gateway. */
import { connect } from "node:http2";
import { calls } from "../../../node/src/http/etcd/api.ts";
import { paths } from "../../../node/src/http/etcd/gatewayPaths.ts";
import { fromJson, toJson } from "../../../node/src/http/etcd/json.ts";
import { streams } from "../../../node/src/http/etcd/streams.ts";
import type { Message } from "../../../node/src/stateMachine/etcd/message.ts";
import { encode } from "../../../node/src/stateMachine/etcd/wire.ts";
import { type Caller, runAll, sendGrpc, sendHttp } from "./exchange.ts";
import { leaseId, listSightings, markers, type Sighting } from "./markers.ts";
import { toPrefixEnd } from "./plant.ts";

const methods = { ...calls, ...streams };

/** Root calls only these, because the others would take the cluster apart. */
export const readingMethods = Object.keys(methods).filter((method) =>
  /\/(Range|RangeStream|Watch|Observe|Leader|Snapshot|LeaseLeases|LeaseTimeToLive|\w+List|\w+Get)$/.test(
    method,
  ),
);
export const otherMethods = Object.keys(methods).filter((each) => !readingMethods.includes(each));

/** @param keys each is tried as a key and as a prefix. None may have a marker, because the caller may write to it. */
export async function crawlEtcd(
  caller: Caller,
  names: readonly string[],
  keys: readonly string[],
): Promise<readonly Sighting[]> {
  const url = caller.urls.at(-1) ?? "";
  const session = caller.isHttp1Only ? null : connect(url, { rejectUnauthorized: false });
  const requests = Object.entries(methods)
    .filter(([method]) => names.includes(method))
    .flatMap(([method, { request }]) =>
      listBodies(request, keys).map((body) => ({ method, schema: request, body })),
    );
  try {
    return await runAll(requests, async ({ method, schema, body }) => {
      const isStream = method in streams || calls[method]?.isBlocking === true;
      const message = encode(schema, fromJson(schema, JSON.parse(body)));
      const overGrpc =
        session === null
          ? []
          : sendGrpc({ url, session }, caller, { method, message, isStream }).then((text) =>
              listSightings({ caller: caller.name, place: method }, text, body),
            );
      const targets = Object.keys(paths).filter((path) => paths[path] === method);
      const overJson = targets.map(async (path) => {
        const call = { method: "POST", target: `/v3/${path}`, body, isStream };
        const { head, body: text } = await sendHttp(url, caller, call);
        const place = `${method} (JSON)`;
        return listSightings({ caller: caller.name, place }, `${head}\n${text}`, body);
      });
      return (await Promise.all([overGrpc, ...overJson])).flat();
    });
  } finally {
    session?.destroy();
  }
}

/** Fields are filled by their names, and a message drops those that it lacks. So a new method needs nothing here. */
function listBodies(schema: Message<unknown>, keys: readonly string[]): readonly string[] {
  const isLock = schema.fields.some(({ name, type }) => name === "name" && type === "bytes");
  const ranges = [
    { key: "\0", end: "\0" },
    ...keys.flatMap((key) => [
      { key, end: "" },
      { key, end: toPrefixEnd(key) },
    ]),
  ];
  const bodies = ranges.map(({ key, end }) => {
    const range = { key: btoa(key), range_end: btoa(end), prev_kv: true, start_revision: 1 };
    const fields = {
      ...range,
      create_request: range,
      success: [{ request_range: range }],
      name: isLock ? btoa(key.replace(/\/$/, "")) : markers.userName,
      user: markers.userName,
      role: markers.roleName,
      ID: leaseId,
      keys: true,
    };
    return JSON.stringify(toJson(schema, fromJson(schema, fields)));
  });
  return [...new Set(bodies)];
}
