/** Plans against the real contracts: missing steps, costs, and that a run can continue from any point. */

import { expect, test } from "vitest";
import type { RecoveryPlan } from "../../../../scripts/backup/planRecovery.ts";
import { planDeployment } from "../../../../scripts/deploy/plan/plan.ts";
import type { DesiredState } from "../../../../scripts/deploy/plan/planTypes.ts";
import { readChain } from "../../../../scripts/deploy/plan/readChain.ts";
import { planRecoverySteps } from "../../../../scripts/deploy/recovery/recoverySteps.ts";
import { sendSteps } from "../../../../scripts/deploy/transactions/sendSteps.ts";
import type { Address } from "../../../../scripts/deploymentState/deployment.ts";
import type { Membership } from "../../../../scripts/deploymentState/membership.ts";
import { makeAddress, makeHash, noLog, usePlanBed } from "./planBed.ts";

const { rpc, owner, createDesiredState, planMissingSteps, chainSigner, expectCompletePlan } =
  await usePlanBed();

test("each step uses between a third and all of its planned gas, and the plan is complete", async () => {
  const desired = await createDesiredState();
  const deployment = { ...desired.deployment, jobBook: false, founder: null };
  await expectCompletePlan({ ...desired, deployment }, 9);
});

test("a deployment that is interrupted after any step resumes with the next one", async () => {
  const desired = await createDesiredState();
  let { steps } = await planMissingSteps(desired);
  while (steps.length > 0) {
    const [next, ...rest] = steps;
    await sendSteps(rpc, next === undefined ? [] : [next], { signer: chainSigner(), log: noLog });
    steps = (await planMissingSteps(desired)).steps;
    expect(steps).toEqual(rest);
  }
});

test("a new release adds its compose hash, and only --prune removes the old one", async () => {
  const desired = await createDesiredState();
  const listSteps = async (each: DesiredState) =>
    (await planMissingSteps(each)).steps.map(({ what }) => what);
  await sendSteps(rpc, (await planMissingSteps(desired)).steps, {
    signer: chainSigner(),
    log: noLog,
  });
  const [old, next] = [makeHash("c1"), makeHash("c2")];
  const deployment = { ...desired.deployment, composeHashes: [old, next] };
  const rolled = { ...desired, deployment, composeHashes: [next] };
  expect(await listSteps(rolled)).toEqual([`allow the compose hash ${next}`]);
  expect(await listSteps({ ...rolled, prune: true })).toEqual([
    `allow the compose hash ${next}`,
    `no longer allow the compose hash ${old}`,
  ]);
});

test("an unused membership token is assigned before another is minted", async () => {
  const desired = await createDesiredState();
  await sendSteps(rpc, (await planMissingSteps(desired)).steps, {
    signer: chainSigner(),
    log: noLog,
  });
  const members = { ...desired.deployment.members, node2: makeAddress("a2"), node3: null };
  const { steps } = await planMissingSteps({
    ...desired,
    deployment: { ...desired.deployment, members },
  });
  expect(steps.map(({ what }) => what)).toEqual([
    `lend token 2 to node2, ${makeAddress("a2")}`,
    "mint token 3, for node3",
    "fund node2's wallet",
  ]);
});

test("a replaced member's token is reclaimed and assigned again", async () => {
  const desired = await createDesiredState();
  const { deployment } = desired;
  const [old, next] = [makeAddress("a1"), makeAddress("a3")];
  await sendSteps(rpc, (await planMissingSteps(desired)).steps, {
    signer: chainSigner(),
    log: noLog,
  });
  const members = { node1: next, node2: makeAddress("a2") };
  const replaced = { ...desired, deployment: { ...deployment, members, lost: [old] } };
  const { steps } = await planMissingSteps(replaced);
  expect(steps.map(({ what }) => what).filter((what) => what.includes("token"))).toEqual([
    `take back token 1, of ${old}`,
    `lend token 1 to node1, ${next}`,
    `lend token 2 to node2, ${makeAddress("a2")}`,
  ]);
  expect(await sendSteps(rpc, steps, { signer: chainSigner(), log: noLog })).toEqual([]);
  expect(await planMissingSteps(replaced)).toMatchObject({ steps: [], later: [] });
});

test("transactions that need a different owner account are returned instead of being sent", async () => {
  const desired = await createDesiredState();
  const other = makeAddress("0f");
  const found = await readChain(rpc, desired, { isDeployed: false, owner: other });
  const { steps } = planDeployment(desired, found);
  const left = await sendSteps(rpc, steps, { signer: chainSigner(), log: noLog });
  expect(left).toEqual(steps.filter(({ by }) => by === other));
  const { steps: after } = await planMissingSteps(desired);
  expect(after.map(({ by }) => by)).toEqual(left.map(() => owner));
});

test("an empty device list is reported, and an OS image that the KMS refuses is not added", async () => {
  const { deployment, ...desired } = await createDesiredState();
  const misconfigured = { ...deployment, devices: [], osImages: [makeHash("05")] };
  expect(await planMissingSteps({ ...desired, deployment: misconfigured })).toMatchObject({
    refusals: [expect.stringContaining(`does not allow the OS image ${makeHash("05")}`)],
    problems: [expect.stringContaining("no device is allowed: expected --device")],
  });
});

test("a member that returns with a new wallet has its old wallet removed once", async () => {
  const { deployment, ...desired } = await createDesiredState();
  const [old, other] = [makeAddress("a1"), makeAddress("a2")];
  const replaced = { ...deployment, members: { node1: other }, lost: [old] };
  const found = await readChain(
    rpc,
    { ...desired, deployment: replaced },
    { isDeployed: false, owner },
  );
  const nodes = new Map([[old, { standing: "active", tokenId: 7n }]] as const);
  const listSteps = (remainingWallets: readonly Address[]) =>
    planDeployment(
      { ...desired, deployment: replaced },
      { ...found, membership: { ...found.membership, nodes, remainingWallets } },
    ).steps.map(({ what }) => what);
  expect(listSteps([old])).toContain(`request the removal of ${old}`);
  expect(listSteps([])).toEqual(listSteps([old]).filter((what) => !what.startsWith("request")));
});

test("a member's removal is requested by its token's holder, regardless of the contract's owner", async () => {
  const { deployment, ...desired } = await createDesiredState();
  const [old, holder] = [makeAddress("a1"), makeAddress("0d")];
  const gone = { ...desired, deployment: { ...deployment, lost: [old] } };
  const found = await readChain(rpc, gone, { isDeployed: false, owner });
  const membership = {
    ...found.membership,
    nodes: new Map([[old, { standing: "active", tokenId: 1n }]] as const),
    remainingWallets: [old],
    tokens: [{ id: 1n, holder, wallet: old, revoked: false }],
  };
  const { steps } = planDeployment(gone, { ...found, membership });
  expect(steps.find(({ what }) => what.startsWith("request"))?.by).toBe(holder);
});

test("a contract creation that leaves no contract stops all later steps", async () => {
  const desired = await createDesiredState();
  const { steps } = await planMissingSteps(desired);
  const elsewhere = steps.map((step) =>
    step.creates ? { ...step, creates: makeAddress("00") } : step,
  );
  const sent: string[] = [];
  const signer = chainSigner(({ what }) => sent.push(what));
  const sending = sendSteps(rpc, elsewhere, { signer, log: noLog });
  await expect(sending).rejects.toThrow(
    /^cannot deploy the membership .* shows no contract there$/,
  );
  expect(sent).toHaveLength(1);
});

/** A deployment, and a chain that differs from an empty one in this way. */
async function createState(
  change: Partial<DesiredState["deployment"]>,
  membership: Partial<Membership>,
) {
  const { deployment, ...rest } = await createDesiredState();
  const desired = { ...rest, deployment: { ...deployment, ...change } };
  const found = await readChain(rpc, desired, { isDeployed: false, owner });
  return [desired, { ...found, membership: { ...found.membership, ...membership } }] as const;
}

test.each([
  { name: "was revoked", token: { holder: makeAddress("0d"), revoked: true } },
  { name: "belongs to its node", token: { holder: makeAddress("a1"), revoked: false } },
])("a former member's token that $name is not taken back", async ({ token }) => {
  const wallet = makeAddress("a1");
  const state = await createState(
    { members: { node2: null }, lost: [wallet] },
    {
      nodes: new Map([[wallet, { standing: "left", tokenId: 1n }]]),
      tokens: [{ id: 1n, wallet, ...token }],
    },
  );
  expect(
    planDeployment(...state)
      .steps.map(({ what }) => what)
      .join(),
  ).not.toContain("take back");
});

test("a revoked wallet gets no token, and is reported", async () => {
  const wallet = makeAddress("a1");
  const nodes = new Map([[wallet, { standing: "revoked", tokenId: 0n }]] as const);
  const { steps, problems } = planDeployment(
    ...(await createState({ members: { node1: wallet } }, { nodes })),
  );
  expect(steps.map(({ what }) => what).join()).not.toContain("node1,");
  expect(problems).toEqual([expect.stringContaining("node1 was revoked")]);
});

test("a contract for the keys of another app is reported", async () => {
  const { problems } = planDeployment(...(await createState({}, { appId: makeAddress("ee") })));
  expect(problems).toEqual([expect.stringContaining("accepts keys of the app")]);
});

test("an image that the KMS has delisted since it was allowed does not block the other steps", async () => {
  const osImages = [makeHash("05")];
  expect(planDeployment(...(await createState({ osImages }, { osImages })))).toMatchObject({
    refusals: [],
    problems: [expect.stringContaining("given with --move-to-os-image")],
  });
});

test.each([
  { standings: ["left", "left"], isRefused: true },
  { standings: ["left", "active"], isRefused: false },
  { standings: [], isRefused: false },
] as const)(
  "by hand, a folder without the last recovery and with the members $standings is refused: $isRefused",
  async ({ standings, isRefused }) => {
    const members = { node1: makeAddress("a1"), node2: makeAddress("a2") };
    const nodes = new Map(
      standings.map((standing, at) => [makeAddress(`a${at + 1}`), { standing, tokenId: 1n }]),
    );
    const recovery = { number: 1 } as NonNullable<Membership["recovery"]>;
    const { refusals } = planDeployment(...(await createState({ members }, { nodes, recovery })));
    expect(refusals.join().includes("this folder is from before it")).toBe(isRefused);
  },
);

test("a recovery is refused if new machines would get keys of another KMS root than the backup needs", async () => {
  const state = await createState(
    {},
    { composeHashes: [makeHash("c1")], kmsRoots: [makeAddress("ee")] },
  );
  const query = { plan: {} as RecoveryPlan, folderHash: makeHash("c1") };
  expect(planRecoverySteps(...state, query).refusals).toEqual([
    expect.stringContaining("restore it into a new cluster instead"),
  ]);
});

test.each([false, true])(
  "a silent member blocks a pruning, unless --despite-silence is given: %s",
  async (despiteSilence) => {
    const [desired, found] = await createState({}, { composeHashes: [makeHash("c0")] });
    const runningMembers = [{ name: "node1", measurements: { unknown: "no response" } }];
    const pruning = { ...desired, prune: true, despiteSilence };
    const { refusals } = planDeployment(pruning, { ...found, runningMembers });
    expect(refusals).toHaveLength(despiteSilence ? 0 : 1);
  },
);
