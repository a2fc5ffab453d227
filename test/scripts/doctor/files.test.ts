import { expect, test } from "vitest";
import { getFilesHealth } from "../../../node/src/runtime/report/filesHealth.ts";
import { checkFiles } from "../../../scripts/doctor/files.ts";
import { patienceMs } from "../../support/patience.ts";
import { serveHttp } from "../../support/servers.ts";

const intact = {
  damagedValues: 0,
  missingValues: 0,
  uncheckedBytes: 0,
  checkedAgoMs: 5_000,
  repairedValues: 0,
};
const report = (changes: Partial<typeof intact>) => ({
  files: getFilesHealth({ ...intact, ...changes }),
});
const notSafe = "doubtful: not safe yet, because of node3";

test.each([
  [
    "is intact",
    200,
    report({}),
    ["well: all values are intact, checked 5 s ago", "well: it is safe to restart one member"],
  ],
  [
    "has unchecked values",
    200,
    report({ uncheckedBytes: 1 }),
    ["doubtful: values that are not checked yet: 1 MB", notSafe],
  ],
  [
    "has missing values",
    200,
    report({ damagedValues: 3, missingValues: 1 }),
    [
      "ill: damaged values that could not be repaired: 1; damaged values that are being repaired: 2",
      notSafe,
    ],
  ],
  [
    "has repaired values",
    200,
    report({ repairedValues: 2 }),
    [
      "doubtful: all values are intact, but since its start it has repaired 2",
      "well: it is safe to restart one member",
    ],
  ],
  ["is unhealthy", 503, {}, [notSafe]],
  [
    "is unhealthy, with intact files",
    503,
    report({}),
    ["well: all values are intact, checked 5 s ago", notSafe],
  ],
  ["does not report its files", 200, {}, [notSafe]],
])(
  "doctor says whether a restart is safe when one member %s",
  async (_, status, body, expected) => {
    const serve = (code: number, json: object) =>
      serveHttp((_request, response) => response.writeHead(code).end(JSON.stringify(json)));
    const others = await serve(200, report({}));
    const members = [others, others, await serve(status, body)].map((endpoint, position) => ({
      name: `node${position + 1}`,
      member: { endpoint },
    }));
    const diagnoses = await checkFiles(members, patienceMs);
    expect(diagnoses.slice(2).map(({ result, found }) => `${result}: ${found}`)).toEqual(expected);
  },
);

test("doctor names the permit and the survivor's backup when no member serves", async () => {
  const endpoint = await serveHttp((_request, response) => response.writeHead(503).end("{}"));
  const diagnoses = await checkFiles([{ name: "node1", member: { endpoint } }], patienceMs);
  expect(diagnoses).toMatchObject([
    { check: "restart", remedy: expect.stringMatching(/permit-cold-start.*--last-signed/) },
  ]);
});

test.each([
  [
    "node1 node2 bob1! bob2 carol",
    "well: a quorum remains without bob1, so it is safe to restart one of node1, node2 and carol",
  ],
  [
    "node1! node2 bob1 bob2 carol",
    "doubtful: not safe yet, because of node1; only one of bob1, bob2 and carol may restart",
  ],
  ["node1 node2 node3 carol!", "doubtful: not safe yet, because of carol"],
  ["node1 node2 bob1! bob2 carol!", "doubtful: not safe yet, because of bob1 and carol"],
])(
  "doctor judges a restart by all holders' members: %s, where ! is down",
  async (names, expected) => {
    const serve = (code: number) =>
      serveHttp((_request, response) => response.writeHead(code).end(JSON.stringify(report({}))));
    const [up, down] = [await serve(200), await serve(503)];
    const members = names.split(" ").map((name) => ({
      name: name.replace("!", ""),
      member: { endpoint: name.endsWith("!") ? down : up },
      otherHolder: /bob|carol/.exec(name)?.[0],
    }));
    const diagnoses = await checkFiles(members, patienceMs);
    expect(diagnoses.map(({ result, found }) => `${result}: ${found}`).at(-1)).toBe(expected);
  },
);
