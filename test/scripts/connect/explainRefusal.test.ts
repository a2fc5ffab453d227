import { expect, test, vi } from "vitest";
import { memberId } from "../../../node/src/consensus/state/ids.ts";
import { toAnyVersionUser } from "../../../node/src/stateMachine/etcd/anyVersion.ts";
import { RefusedError, UnavailableError } from "../../../scripts/clusterAccess/request.ts";
import { createExplainer } from "../../../scripts/connect/explainRefusal.ts";
import type { Standing } from "../../../scripts/connect/obstacles.ts";
import { NotAllowedError } from "../../../scripts/connect/workloadLogin.ts";
import { productionImages } from "../../../scripts/release/osImages.ts";

const appId = "a1".repeat(20);
const kmsRoot = memberId(`0x${"11".repeat(20)}`);
const osImageHash = productionImages[0].hash.slice(2);
const workload = { appId, composeHash: "c0", deviceId: "d0", osImageHash, kmsRoot };
const admission = { deviceAllowed: true, osImageAllowed: true, kmsRoot, laterKmsRoots: [] };
const elsewhere = { ...admission, deviceAllowed: false, osImageAllowed: false };
const byId = [{ user: toAnyVersionUser(appId), role: "private" }];
const exact = `${appId}/c0`;
const developmentImage = "de9c74f0c85d0820ce075cb4a99f8e39f7b681be632907c5bf8bdc95ea72feb9";
const unknownUser = new NotAllowedError("no such user");

function create(change: Partial<Standing>, hasNamespace = true) {
  const standing: Standing = {
    workload,
    admission,
    grants: [],
    versionStatus: "allowed",
    ...change,
  };
  const readStanding = vi.fn(async () => standing);
  const pauses = { pauseMsMin: 1e9, getPauseMsMax: () => 1e9 };
  return {
    readStanding,
    ...createExplainer({ ...pauses, readStanding, hasNamespace, ownerOptions: "" }),
  };
}

const findCommand = (text: string) => /dstack-cluster workload (.*)/.exec(text)?.[1] ?? null;

test.each<[string, Partial<Standing>, string, string | null]>([
  ["has no contract", { versionStatus: "noContract" }, "grant", `${exact} --role private`],
  [
    "is granted by id, but has no contract",
    { versionStatus: "noContract", grants: byId },
    "grant",
    `${exact} --role private`,
  ],
  [
    "has an exact grant of another role",
    { grants: [...byId, { user: exact, role: "shop" }] },
    "grant",
    `${exact} --role private`,
  ],
  [
    "lacks everything",
    { versionStatus: "notAllowed", admission: elsewhere },
    "grant,version,machine,OS image",
    `${appId} --role private --device 0xd0 --os-image 0x${osImageHash}`,
  ],
  [
    "runs on a development image",
    {
      grants: byId,
      admission: elsewhere,
      workload: { ...workload, osImageHash: developmentImage },
    },
    "machine,OS image",
    `${appId} --device 0xd0`,
  ],
  [
    "runs on an unknown image",
    { grants: byId, admission: elsewhere, workload: { ...workload, osImageHash: "e0" } },
    "machine,OS image",
    `${appId} --device 0xd0`,
  ],
  [
    "uses another KMS",
    { admission: elsewhere, workload: { ...workload, kmsRoot: "0x22" } },
    "KMS,grant,machine,OS image",
    null,
  ],
  [
    "has an exact grant for a removed version",
    { versionStatus: "notAllowed", grants: [{ user: exact, role: "private" }] },
    "",
    null,
  ],
])(
  "an app that %s gets its obstacles and the owner's command",
  async (_what, change, names, command) => {
    const text = await create(change).explain(unknownUser);
    expect([...text.matchAll(/^ {2}(\w+|OS image):/gm)].map(([, name]) => name).join()).toBe(names);
    expect(findCommand(text)).toBe(command);
  },
);

test("a user that root has created is not told to get a grant", async () => {
  const text = await create({ admission: elsewhere }, false).explain(
    new RefusedError("device", 403),
  );
  expect(findCommand(text)).toBe(`${exact} --device 0xd0 --os-image 0x${osImageHash}`);
});

test("the member's reason is shown if the contracts lack nothing, or cannot be read", async () => {
  const { explain, readStanding, reset } = create({ grants: byId });
  const refusal = new RefusedError("TCB status", 403);
  expect(await explain(refusal)).toMatch(/TCB status\nThe contracts allow/);
  reset();
  readStanding.mockRejectedValue(new Error("down"));
  expect(await explain(refusal)).toMatch(/TCB status\n.*could not be read/);
});

test("a member that is down costs no read, and repeated refusals share one", async () => {
  const { explain, readStanding } = create({});
  await explain(new UnavailableError("down", { hasResponded: false }));
  expect(readStanding).not.toHaveBeenCalled();
  expect(await explain(unknownUser)).toBe(await explain(unknownUser));
  expect(readStanding).toHaveBeenCalledOnce();
});

test("an app whose keys were rotated is told to keep its id before it is told of a new one", async () => {
  const text = await create({ workload: { ...workload, kmsRoot: "0x22" } }).explain(unknownUser);
  expect(text).toMatch(/app epoch above 0.*keep its id.*Otherwise deploy it again/s);
});
