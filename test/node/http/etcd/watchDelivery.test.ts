import { expect, onTestFinished, test } from "vitest";
import { noBytes } from "../../../../node/src/store/bytes.ts";
import {
  noHold,
  StoredVersion,
  type ValueReader,
  ValueUnavailableError,
  type ValueWriter,
} from "../../../../node/src/store/storedValues.ts";
import { loneStore } from "../../../support/loneStore.ts";
import { base64, client } from "./client.ts";

const range = { key: base64("k"), range_end: base64("l") };

/** After `damage`, a value is readable only once it has been loaded, as if from another member. */
function createValueFile() {
  const contents = new Map<StoredVersion, string>();
  const damaged = new Set<StoredVersion>();
  const reader: ValueReader = {
    read(version, start, end) {
      if (damaged.has(version)) throw new ValueUnavailableError(version.modRevision);
      return contents.get(version)?.slice(start, end) ?? "";
    },
    isCached: (version) => !damaged.has(version),
    async load(versions) {
      for (const version of versions) damaged.delete(version);
    },
    hold: () => noHold,
  };
  const values: ValueWriter = {
    accepts: () => true,
    store(version, valueHash = noBytes) {
      const place = { file: { name: "", reader }, offset: 0, valueBytes: version.value.length };
      const stored = new StoredVersion(version, { ...place, valueHash });
      contents.set(stored, version.salt + version.value);
      return stored;
    },
    drained: () => null,
    beginMasking: () => undefined,
    hold: reader.hold,
  };
  function damage(): void {
    for (const version of contents.keys()) damaged.add(version);
  }
  return { values, damage };
}

test.each([100, 1_100])(
  "a watch fetches %i damaged values before it sends them in one response",
  async (keyCount) => {
    const { values, damage } = createValueFile();
    const { ask, listen } = client({ store: loneStore({ values }) });
    const pairs = Array.from({ length: keyCount }, (_, at) => ({
      key: base64(`k${10_000 + at}`),
      value: base64(`v${at}`),
    }));
    for (let from = 0; from < keyCount; from += 100) {
      const success = pairs.slice(from, from + 100).map((request_put) => ({ request_put }));
      await ask("etcdserverpb.KV/Txn", { success });
    }
    const { header } = await ask("etcdserverpb.KV/DeleteRange", range);
    const { revision } = header as { readonly revision: string };
    damage();

    const controller = new AbortController();
    onTestFinished(() => controller.abort());
    const request = { create_request: { ...range, prev_kv: true, start_revision: revision } };
    const delivered = Promise.withResolvers<object>();
    listen("etcdserverpb.Watch/Watch", request, controller.signal, (response) => {
      if (!("created" in response)) delivered.resolve(response);
      return true;
    }).catch(delivered.reject);

    const events = pairs.map((prev_kv) => ({ prev_kv }));
    expect(await delivered.promise).toMatchObject({ events });
  },
);
