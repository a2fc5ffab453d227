/**
 * Two apps send random calls to their namespaces, and each app's responses must equal those of a real etcd of its own. An
 * ordinary client deletes all keys that it can, and compacts the shared history, which those etcds never see.
 */
import { request } from "node:http";
import { createInterface } from "node:readline";
import { expect, onTestFinished, test } from "vitest";
import { paths } from "../../../../node/src/http/etcd/gatewayPaths.ts";
import { namespaceCalls } from "../../../../node/src/http/etcd/namespace/calls.ts";
import { namespaceStreams } from "../../../../node/src/http/etcd/namespace/streams.ts";
import { findEtcdOnPath, startEtcd } from "../../../../scripts/lab/bench/etcd.ts";
import { createRandom, type Random } from "../../../../scripts/lib/random.ts";
import { temporaryFolder } from "../../../support/folders.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { app, otherApp } from "../../../support/privateState.ts";
import { readWholeNumber, seed } from "../../../support/seed.ts";
import { client, patience } from "./client.ts";
import { drawCall, drawKeys } from "./randomCalls.ts";

const { PATH: searchPath } = process.env;
const program = findEtcdOnPath(searchPath);
const stepCount = readWholeNumber("NAMESPACE_STEPS", 1_000);
const namespaceApi = { calls: namespaceCalls, streams: namespaceStreams };
const allKeys = { key: btoa("\0"), range_end: btoa("\0") };

type Event = {
  readonly type?: "DELETE";
  readonly kv: { readonly key: string; readonly mod_revision: string };
  readonly prev_kv?: object | undefined;
};
type Response = {
  readonly header?: { readonly revision: string };
  readonly message?: string;
  readonly watch_id?: string;
  readonly compact_revision?: string;
  readonly events?: readonly Event[];
};

type Party = {
  readonly ours: ReturnType<typeof client>;
  readonly etcdUrl: string;
  readonly leases: readonly string[];
  /** Our revision for each of etcd's. */
  readonly revisions: number[];
  /** All that etcd has reported. */
  readonly events: Event[];
  /** etcd's revision of the app's own last compaction. */
  erased: number;
};

test.skipIf(program === null)(
  "a namespace responds like an etcd of its own, whatever its neighbours do",
  async () => {
    const random = createRandom(seed);
    const store = loneStore({
      contractRoles: (name) => ([app, otherApp].includes(name) ? ["private"] : []),
    });
    const parties = [
      await startParty(client({ store }, app, "", namespaceApi), ["1", "2"]),
      await startParty(client({ store }, otherApp, "", namespaceApi), ["3", "4"]),
    ];
    const neighbour = client({ store });
    const outcomes = new Set<string>();
    let compacted = 0;
    for (let step = 0; step < stepCount; step += 1) {
      const party = random.pick(parties);
      const drawRevision = () => {
        const revision = drawRecent(party, random);
        return (party.revisions[revision] ?? 0) < compacted ? 0 : revision;
      };
      const percent = random.integer(0, 99);
      if (percent < 65)
        await callBoth(party, ...drawCall({ random, leases: party.leases, drawRevision }));
      else if (percent < 90) outcomes.add(await compareWatch(party, random, compacted));
      else if (percent < 91) await compactBoth(party, drawRecent(party, random));
      else {
        await neighbour.ask("etcdserverpb.KV/DeleteRange", allKeys);
        const { header }: Response = await neighbour.ask("etcdserverpb.KV/Put", {
          key: btoa("a"),
        });
        if (percent < 97) continue;
        compacted = Number(header?.revision);
        await neighbour.ask("etcdserverpb.KV/Compact", { revision: compacted });
      }
    }
    expect([...outcomes].sort()).toEqual(["cancelled", "resumed", "served"]);
  },
);

async function startParty(ours: Party["ours"], leases: readonly string[]): Promise<Party> {
  const flags = {
    "unsafe-no-fsync": "true",
    "heartbeat-interval": "10",
    "election-timeout": "100",
  };
  const etcd = await startEtcd(program ?? "", temporaryFolder(), {
    withProxy: false,
    memberCount: 1,
    flags,
  });
  const etcdUrl = new URL(etcd.write(0).url).origin;
  const events: Event[] = [];
  const watch = request(`${etcdUrl}/v3/watch`, { method: "POST" }, (input) => {
    createInterface({ input })
      .on("line", (line) =>
        events.push(...((JSON.parse(line) as { result: Response }).result.events ?? [])),
      )
      // Closing the watch causes an error. An earlier one shows as missing events.
      .on("error", () => undefined);
  });
  onTestFinished(async () => {
    watch.destroy();
    await etcd.stop();
  });
  const create_request = {
    ...allKeys,
    start_revision: 1,
    prev_kv: true,
  };
  watch.end(JSON.stringify({ create_request }));
  const party = { ours, etcdUrl, leases, revisions: [0, 1], events, erased: 0 };
  await callBoth(party, "kv/put", { key: btoa("a") });
  return party;
}

function drawRecent({ revisions }: Party, random: Random): number {
  return Math.max(2, revisions.length - random.integer(1, 12));
}

/** Translates the revisions, sorts what has no order, and leaves out what differs between any two clusters. */
function normalize(message: object, translate: (revision: number) => unknown = Number): object {
  return JSON.parse(JSON.stringify(message), function (this: object, key, value: unknown) {
    if (key === "header" || (key === "TTL" && "grantedTTL" in this)) return undefined;
    if (Array.isArray(value) && (key === "keys" || key === "leases"))
      return value.map((each) => JSON.stringify(each)).sort();
    return key.endsWith("revision") ? translate(Number(value)) : value;
  });
}

async function callBoth(
  { ours, etcdUrl, revisions }: Party,
  path: string,
  body: object,
): Promise<void> {
  const toOurs = (revision: number) => revisions[revision];
  const our: Response = await ours
    .ask(paths[path] ?? path, normalize(body, toOurs))
    .catch(({ message }: Error) => ({ message }));
  const response = await fetch(`${etcdUrl}/v3/${path}`, {
    method: "POST",
    body: JSON.stringify(body),
  });
  const their = (await response.json()) as Response;
  if (Number(their.header?.revision) === revisions.length)
    revisions.push(Number(our.header?.revision));
  const expected = response.ok ? normalize(their, toOurs) : { message: their.message };
  expect(normalize(our), `seed ${seed}: ${path} ${JSON.stringify(body)}`).toEqual(expected);
}

async function compactBoth(party: Party, revision: number): Promise<void> {
  await waitForEvents(party);
  await callBoth(party, "kv/compaction", { revision });
  party.erased = Math.max(party.erased, revision);
}

async function waitForEvents({ events, revisions }: Party): Promise<void> {
  await expect
    .poll(() => Number(events.at(-1)?.kv.mod_revision), patience)
    .toBe(revisions.length - 1);
}

/** A watch from an earlier revision must get etcd's events. It must be cancelled exactly if one of them is lost. */
async function compareWatch(party: Party, random: Random, compacted: number): Promise<string> {
  await waitForEvents(party);
  const toOurs = (revision: number) => party.revisions[revision] ?? 0;
  const revisionOf = ({ kv }: Event) => toOurs(Number(kv.mod_revision));
  const { keys, includes } = drawWatchedKeys(random);
  const start = toOurs(drawRecent(party, random) - 1) + random.integer(0, 1);
  const wantsPuts = random.chance(0.8);
  const erased = toOurs(party.erased);
  const later = party.events.filter((event) => revisionOf(event) >= start);
  const due = later.filter(
    ({ type, kv }) => includes(atob(kv.key)) && (wantsPuts || type === "DELETE"),
  );
  const isDeleted = (event: Event) => event.type === "DELETE";
  const isLost =
    start < erased ||
    later.some(
      (event) => isDeleted(event) && revisionOf(event) === erased && erased >= compacted,
    ) ||
    due.some(
      (event) => revisionOf(event) < compacted && (isDeleted(event) || revisionOf(event) > start),
    );
  const watch = {
    ...keys,
    start_revision: start,
    prev_kv: true,
    filters: wantsPuts ? [] : ["NOPUT"],
  };
  const events = await readEvents(party, watch);
  const title = `seed ${seed}: ${JSON.stringify({ watch, compacted, erased })}`;
  // An erasure also takes the deletions of its own revision, and may end a watch that starts there.
  const mayBeErased = later.some((event) => isDeleted(event) && revisionOf(event) === erased);
  if (isLost || !mayBeErased) expect(events === null, title).toBe(isLost);
  if (events === null) return "cancelled";
  // Compacted puts come in the order of their keys, and without their previous values.
  const first = due.filter((event) => revisionOf(event) < compacted);
  first.sort((a, b) => (atob(a.kv.key) < atob(b.kv.key) ? -1 : 1));
  const expected = [...first, ...due.slice(first.length)].map((event) =>
    revisionOf(event) < compacted || revisionOf(event) === erased
      ? { ...event, prev_kv: undefined }
      : event,
  );
  expect(normalize(events), title).toEqual(normalize(expected, toOurs));
  return start < compacted ? "resumed" : "served";
}

function drawWatchedKeys(random: Random): { keys: object; includes(key: string): boolean } {
  const keys = drawKeys(random);
  const from = atob(keys.key);
  const to = keys.range_end === undefined ? `${from}\0` : atob(keys.range_end);
  const includes = (key: string) => key >= from && (to === "\0" || key < to);
  return includes(from) ? { keys, includes } : drawWatchedKeys(random);
}

/** @returns the events up to the newest revision; null if the watch is cancelled as compacted */
function readEvents({ ours }: Party, create_request: object): Promise<readonly Event[] | null> {
  const { promise, resolve, reject } = Promise.withResolvers<readonly Event[] | null>();
  const controller = new AbortController();
  const events: Event[] = [];

  function onResponse(response: Response): boolean {
    events.push(...(response.events ?? []));
    if (response.compact_revision !== undefined) resolve(null);
    if (response.watch_id === "-1") resolve(events);
    return true;
  }

  const body = { create_request, progress_request: {} };
  ours.listen("etcdserverpb.Watch/Watch", body, controller.signal, onResponse).catch(reject);
  return promise.finally(() => controller.abort());
}
