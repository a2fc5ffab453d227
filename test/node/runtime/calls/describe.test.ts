/** Which fields of a log entry each caller may see. */
import { expect, test } from "vitest";
import { describePayload } from "../../../../node/src/runtime/calls/describe.ts";
import { allLeases } from "../../../../node/src/stateMachine/etcd/leases.ts";
import { makeSalt, sha256Bytes } from "../../../../node/src/storage/digest.ts";
import { noBytes, toBytes } from "../../../../node/src/store/bytes.ts";
import { encodeWrites, type Write } from "../../../../node/src/store/writes.ts";

const lease = toBytes("\0\0\0\0\0\0\0\x07");
const salt = makeSalt();
const put = { kind: "put", salt, value: toBytes("1") } as const;
const writes: readonly Write[] = [
  { ...put, space: "data", key: toBytes("lock"), lease },
  { ...put, space: "system", key: toBytes(`${allLeases.from}${lease}`), lease: noBytes },
];
const payload = encodeWrites(writes, sha256Bytes);

test("a write's author is shown only to callers who may read the key", () => {
  const written = encodeWrites(
    [...writes, { kind: "author", value: toBytes("ada"), salt }],
    sha256Bytes,
  );
  expect(describePayload(written, ({ from }) => from === "lock")).toMatchObject({ author: "ada" });
  expect(describePayload(written, () => false)).not.toHaveProperty("author");
});

test("the response to a forwarded write is shown to nobody", () => {
  const response = { kind: "response", value: toBytes("secret"), salt } as const;
  const written = encodeWrites([...writes, response], sha256Bytes);
  expect(describePayload(written, () => true)).toEqual(describePayload(payload, () => true));
});

test("permission to list leases does not reveal their owners", () => {
  const author = { kind: "author", value: toBytes("ada"), salt } as const;
  const mayList = ({ space }: { space: string }) => space === "system";
  for (const subset of [writes, writes.slice(1)]) {
    const written = encodeWrites([...subset, author], sha256Bytes);
    expect(describePayload(written, mayList)).not.toHaveProperty("author");
  }
  const user = { ...put, space: "system", key: toBytes("auth/user/bob"), lease: noBytes } as const;
  const added = encodeWrites([user, author], sha256Bytes);
  expect(describePayload(added, mayList)).toMatchObject({ author: "ada" });
});

test("a key and its lease are shown only to callers who may read the key", () => {
  expect(describePayload(payload, () => false)).toEqual({
    writes: [{ put: "…" }, { put: "lease/…", space: "system" }],
  });
  expect(describePayload(payload, () => true)).toEqual({
    writes: [
      { put: "lock", lease: "0000000000000007", value: "1" },
      { put: `lease/record/${lease}`, space: "system" },
    ],
  });
});
