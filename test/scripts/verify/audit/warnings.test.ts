import { expect, test } from "vitest";
import { unreachable } from "../../../../node/src/chain/errors.ts";
import { noHash } from "../../../../node/src/consensus/state/ids.ts";
import { audit, buildContractQuery } from "../../../../scripts/verify/audit/audit.ts";
import { summarizeFacts } from "../../../../scripts/verify/audit/summary.ts";
import { findWarnings } from "../../../../scripts/verify/audit/warnings.ts";
import { patienceMs } from "../../../support/patience.ts";
import { serveHttp } from "../../../support/servers.ts";
import { onChain } from "../samples.ts";
import { type Changes, createFacts, currentRoot, timelock } from "./facts.ts";

test("a cluster without a weakness has its facts listed, and no warning", () => {
  const facts = createFacts({});
  expect(findWarnings(facts)).toEqual([]);
  expect(Object.fromEntries(summarizeFacts(facts))).toEqual({
    release: "1.0.0 on node1, node2, node3 (compose hash 0xc1)",
    source: `commit ${"12".repeat(20)}; rebuild it with \`check\``,
    "OS image": "dstack-0.6.5 on node1, node2, node3; pinned by the contract",
    machines: "3 for 3 members; pinned by the contract",
    "KMS root": "0xa1, the current root of the KMS 0x4b",
    owner: "0x71, a timelock that reports a delay of 2 days; its code is not checked",
    guardian: "0x6a",
    RPC: "2 of a.example, b.example, c.example",
    "apps' OS": "not enforced, so an app can sign in from an OS that no member has run",
    "chain grace":
      "apps are served for 3 days without the chain, and one host can hide a revocation at its member for that long",
    permissions: "always on",
    "public routes": "none",
    sites: "none",
    backups: "can be opened with the key of age1a or age1b",
    anchor: "entry 45 of the log, 10 minutes ago",
  });
});

test("the public routes' entry open is explained", () => {
  const facts = createFacts({ settings: { publicRoutes: ["open", "GET /status"] } });
  expect(Object.fromEntries(summarizeFacts(facts))["public routes"]).toContain(
    "every route that the release's own services declare as open, GET /status; anyone",
  );
});

const unknownFile = {
  composeHash: "0xc1",
  members: ["node1"],
  content: { unknown: "old" },
} as const;
const withRoot = (standing: "foreign" | "announced" | "earlier") => ({
  kmsRoots: [currentRoot, { address: "0xa2", standing } as const],
});

test.each<readonly [string, Changes]>([
  ["there is no valid quote of node4", { otherMembers: ["node4"] }],
  ["the measured file of node1 is unknown: old", { files: [unknownFile] }],
  ["matches no release: none", { file: { release: { unknown: "none" } } }],
  [
    "differs from 1 in runner",
    {
      file: {
        release: { version: "1", gitCommit: "", reproduce: null, changedFields: ["runner"] },
      },
    },
  ],
  ["no release covers proxy", { file: { services: [{ name: "proxy", image: "a" }] } }],
  ["with COLD_START=majority,", { settings: { weakValues: { COLD_START: "majority" } } }],
  ["anyone can read the logs", { settings: { hasPublicLogs: true } }],
  ["a single RPC endpoint", { settings: { rpcQuorum: 1 } }],
  ["anchors are off", { settings: { hasAnchors: false } }],
  ["permissions are off", { settings: { hasRootPassword: false }, arePermissionsOn: false }],
  ["can be turned off", { settings: { hasRootPassword: false }, arePermissionsOn: true }],
  ["the image of node3 (0x0b)", { lastMember: { osImageHash: "0x0b" } }],
  ["the image of node3 (not measured)", { lastMember: { osImageHash: null } }],
  ["pins no image", { contract: { osImageCount: 0, knownOsImages: [] } }],
  ["a host may boot 2 of the contract's images", { contract: { osImageCount: 3 } }],
  ["allows any device", { contract: { allowsAnyDevice: true } }],
  ["no member runs 0xc2", { contract: { composeHashes: ["0xc1", "0xc2"] } }],
  ["may allow further hashes", { contract: { hasAllComposeHashes: false } }],
  ["not compared with a KMS: none", { contract: { kms: { unknown: "none" } } }],
  ["0xa2, which no member uses", { contract: withRoot("announced") }],
  [
    "0xa2, which is not a root of the KMS.",
    { contract: withRoot("foreign"), lastMember: { kmsRoot: "0xa2" } },
  ],
  [
    "0xa2, which the KMS has replaced.",
    { contract: withRoot("earlier"), lastMember: { kmsRoot: "0xa2" } },
  ],
  ["0x0e can allow any code", { contract: { owner: { kind: "account", address: "0x0e" } } }],
  ["0x5a can allow any code", { contract: { owner: { kind: "contract", address: "0x5a" } } }],
  ["0x71 can allow any code", { contract: { owner: { ...timelock, delaySeconds: 0 } } }],
  [
    "0x0e can become the owner",
    { contract: { pendingOwner: { kind: "account", address: "0x0e" } } },
  ],
])("a weakness gives one warning: %s", (text, changes) => {
  const found = findWarnings(createFacts(changes)).map((warning) => warning.found);
  expect(found).toEqual([expect.stringContaining(text)]);
});

test.each<readonly [string, string, Changes]>([
  ["release", "unknown on node1", { file: { release: { unknown: "it is not recorded" } } }],
  ["permissions", "on, as the members report", { arePermissionsOn: true }],
  ["backups", "none can be made", { settings: { backupRecipients: [] } }],
])("the summary's row %s can be: %s", (row, text, changes) => {
  expect(summarizeFacts(createFacts(changes))).toContainEqual([row, expect.stringContaining(text)]);
});

test("a shared machine is a fact, and not a weakness", () => {
  const facts = createFacts({ lastMember: { deviceId: "0xd1" } });
  expect(findWarnings(facts)).toEqual([]);
  expect(summarizeFacts(facts)).toContainEqual([
    "machines",
    "node1, node3 run on the same device, 0xd1, so they fail together",
  ]);
});

test("permissions that are off are reported even if the measured file is unknown", () => {
  const warnings = findWarnings(createFacts({ files: [unknownFile], arePermissionsOn: false }));
  expect(warnings.map(({ topic }) => topic)).toEqual(["release", "permissions"]);
});

test("a standby is no weakness only if the caller trusts each of its keys", () => {
  const weakValues = { PRIVATE_BACKUP_RECIPIENTS: "age1a, age1b", PRIVATE_BACKUP_SIGNERS: "5B" };
  const find = (...standbyKeys: string[]) =>
    findWarnings(createFacts({ settings: { weakValues } }), { standbyKeys, composeHashes: [] });
  expect(find()).toHaveLength(2);
  expect(find("age1a", "5b")).toMatchObject([{ found: expect.stringContaining("RECIPIENTS") }]);
  expect(find("age1a", "age1b", "5b")).toEqual([]);
});

test("a trusted compose hash needs no record and no member, but its settings still count", () => {
  const facts = createFacts({
    file: { release: { unknown: "the record is empty" } },
    contract: { composeHashes: ["0xc1", "0xc2"] },
    settings: { hasAnchors: false },
  });
  const find = (...composeHashes: string[]) =>
    findWarnings(facts, { standbyKeys: [], composeHashes }).map(({ topic }) => topic);
  expect(find()).toEqual(["release", "anchor", "compose hash"]);
  expect(find("0xc1", "0xc2")).toEqual(["anchor"]);
});

const developmentImage = "0x432b8a1e82ec8a90b3d30bb201e5d20a8bc5c05b69f1d8ba13687232dda5aebd";
const withheldFile = { ...unknownFile, isWithheld: true } as const;

test.each<readonly [string, Changes, boolean]>([
  [
    "allows dstack-dev-0.5.15",
    { contract: { osImageCount: 2, otherOsImages: [developmentImage] } },
    true,
  ],
  ["is dstack-dev-0.5.15", { lastMember: { osImageHash: developmentImage } }, true],
  ["(not measured)", { lastMember: { osImageHash: null } }, true],
  ["pins no image", { contract: { osImageCount: 0, knownOsImages: [] } }, true],
  ["there is no ROOT_PASSWORD", { settings: { hasRootPassword: false } }, true],
  ["TLS=off", { settings: { weakValues: { TLS: "off" } } }, true],
  ["RPC_PLAINTEXT=allowed", { settings: { weakValues: { RPC_PLAINTEXT: "allowed" } } }, true],
  ["DURABILITY=none", { settings: { weakValues: { DURABILITY: "none" } } }, true],
  ["is unknown: old", { files: [withheldFile] }, true],
  ["is unknown: old", { files: [unknownFile] }, false],
  [
    "known production images: 0x0b",
    { contract: { osImageCount: 2, otherOsImages: ["0x0b"] } },
    false,
  ],
  ["ALLOW_RESTORE=on", { settings: { weakValues: { ALLOW_RESTORE: "on" } } }, false],
  ["can allow any code", { contract: { owner: { kind: "account", address: "0x0e" } } }, false],
])(
  "a weakness is fatal only if a host or a stranger may read or lose data: %s",
  (text, changes, isFatal) => {
    const warnings = findWarnings(createFacts(changes));
    expect(warnings.map((warning) => [warning.found, warning.isFatal === true])).toEqual([
      [expect.stringContaining(text), isFatal],
    ]);
  },
);

test("simulated quotes excuse a local cluster, but not a rehearsal, which has measured settings", () => {
  const contract = { osImageCount: 0, knownOsImages: [] };
  const trusted = { standbyKeys: [], composeHashes: [], isSimulated: true };
  const hasFatal = (changes: Changes) =>
    findWarnings(createFacts(changes), trusted).some(({ isFatal }) => isFatal);
  expect(hasFatal({ contract, files: [unknownFile], arePermissionsOn: false })).toBe(false);
  expect(hasFatal({ contract })).toBe(true);
});

test("a pinned CA key must be the one that the KMS contract names", () => {
  const contract = { kms: { address: "0x01", caKey: "30aa" } } as const;
  const check = (kmsCaKey: string) => findWarnings(createFacts({ contract, file: { kmsCaKey } }));
  expect(check("30aa")).toEqual([]);
  expect(check("30bb")).toMatchObject([{ topic: "KMS root" }]);
});

test("an unknown OS image is not called outdated, and can be trusted", () => {
  const facts = createFacts({ lastMember: { osImageHash: "0x0b" } });
  const warnings = findWarnings(facts);
  expect(warnings).toMatchObject([{ found: expect.stringContaining("unknown to this release") }]);
  expect(JSON.stringify(warnings)).not.toMatch(/outdated|move to|dstack-0/);
  expect(findWarnings(facts, { standbyKeys: [], composeHashes: [], osImages: ["0x0b"] })).toEqual(
    [],
  );
});

test.for([
  ["outdated", "0xec43cb8c5e04b6bb6c53b33b16076a01d83d01f7f4b703f2f78a0d947d6247e6"],
  ["for development", "0xde9c74f0c85d0820ce075cb4a99f8e39f7b681be632907c5bf8bdc95ea72feb9"],
] as const)("an OS image that is known to be %s cannot be trusted", ([kind, hash]) => {
  const facts = createFacts({ lastMember: { osImageHash: hash } });
  const trusted = { standbyKeys: [], composeHashes: [], osImages: [hash] };
  expect(findWarnings(facts, trusted)).toMatchObject([{ found: expect.stringContaining(kind) }]);
  const query = { cluster: onChain, members: [], composeHashes: [], osImage: [hash] };
  expect(buildContractQuery(query).osImages).not.toContain(hash);
});

test("an audit without the chain and the measured file warns of both, and still finds that permissions are off", async () => {
  const anchor = { beginning: noHash, index: 1, logRoot: noHash };
  const endpoint = await serveHttp((_, response) => response.end('{"header": {}}'));
  const { warnings, summary } = await audit({
    record: "",
    endpoints: [{ name: "rpc 1", call: () => Promise.reject(unreachable("status 503")) }],
    cluster: { ...onChain, view: { ...onChain.view, anchor } },
    members: createFacts({}).members.map((member) => ({ ...member, endpoint })),
    otherMembers: [],
    composeHashes: [],
    timeoutMs: patienceMs,
  });
  expect(warnings).toMatchObject([
    { topic: "release" },
    { topic: "permissions" },
    { topic: "contract", found: expect.stringContaining("status 503") },
  ]);
  expect(Object.fromEntries(summary)).toMatchObject({ anchor: expect.stringContaining("unknown") });
});

test("only standby keys can be trusted with --standby, and a pending timelock is no weakness", () => {
  const settings = { weakValues: { COLD_START: "majority" } };
  const facts = createFacts({ settings, contract: { pendingOwner: timelock } });
  expect(findWarnings(facts, { standbyKeys: ["majority"], composeHashes: [] })).toMatchObject([
    { topic: "values" },
  ]);
});
