/** Replaces the functions with which commands talk to members, so that the model answers. Nothing of `deploy` is replaced. */
import assert from "node:assert";
import { hash } from "node:crypto";
import { vi } from "vitest";
import { readRecoveries } from "../../../../node/src/chain/contract/recoveries.ts";
import { quorumSize } from "../../../../node/src/consensus/state/quorum.ts";
import type { parseEvidence } from "../../../../node/src/tee/verifyBoot.ts";
import manifest from "../../../../package.json" with { type: "json" };
import { getDeviceId } from "../../../../scripts/local/rehearsal/kms.ts";
import { hashFile } from "../../../../scripts/local/rehearsal/phalaMeasuredFile.ts";
import type { Etcd } from "../../../../scripts/store/etcd.ts";
import type { VerifyOptions } from "../../../../scripts/verify/options.ts";
import type { Report } from "../../../../scripts/verify/report.ts";
import { openSeal } from "./backup.ts";
import { hasFailingDaemon } from "./badRelease.ts";
import { findSeat, listJoined, listServing, type Model } from "./members.ts";
import type { Program } from "./program.ts";
import { getMemberName, type ModelCvm } from "./world.ts";

/** Lets a kill strike before or after a request that changes something. */
type Change = <Value>(what: string, send: () => Promise<Value>) => Promise<Value>;

export function replaceMembers(program: Program, model: Model, change: Change): void {
  const connections = new Map<object, string>();

  function reach(url: string): ModelCvm {
    const cvm = model.world.cvms.find(({ node }) => node?.url === new URL(url).origin);
    const isHidden = cvm !== undefined && model.world.hiddenMembers.has(getMemberName(cvm));
    if (cvm !== undefined && cvm.node?.standing !== "silent" && !isHidden) return cvm;
    const error = new program.request.UnavailableError("the gateway has closed the connection", {
      hasResponded: false,
    });
    throw Object.assign(error, { code: "ECONNRESET" });
  }

  vi.spyOn(program.request, "get").mockImplementation(async (url) => {
    const [status, body] = respond(model, reach(`${url}`), new URL(url).pathname);
    return { status, text: JSON.stringify(body), peer: null };
  });
  vi.spyOn(program.verifyBoot, "parseEvidence").mockImplementation(
    (body) => body as ReturnType<typeof parseEvidence>,
  );
  vi.spyOn(program.verifyEnclave, "verifyEnclave").mockImplementation(
    async ({ url, wallet }, { options }) => {
      const cvm = reach(url);
      assert(passes(cvm, options) && wallet === cvm.identity.wallet, `${url} fails verification`);
      return `sha256//${cvm.node?.bootKey}`;
    },
  );
  vi.spyOn(program.etcd, "openEtcd").mockImplementation(async ({ url, pin }) => {
    assert.equal(pin, `sha256//${reach(url).node?.bootKey}`);
    const etcd = { close: () => void connections.delete(etcd) } as unknown as Etcd;
    connections.set(etcd, url);
    return etcd;
  });
  vi.spyOn(program.trySeal, "trySeal").mockImplementation(async (etcd, { header }) => {
    const text = await openSeal(reach(connections.get(etcd) ?? "")).findEndorsementProblem(header);
    return text === null ? { problem: null, text: "it opens" } : { problem: "otherKeys", text };
  });
  vi.spyOn(program.restoreDeclared, "restoreDeclared").mockImplementation((etcd, { ticket }) =>
    change("the restore", () => restore(model, reach(connections.get(etcd) ?? ""), ticket)),
  );
  vi.spyOn(program.firstKey, "writeFirstKey").mockImplementation(({ endpoint }) =>
    change("the first key", async () => {
      assert(listServing(model).includes(reach(endpoint)), `${endpoint} does not serve`);
      model.world.hasFirstKey = true;
      return true;
    }),
  );
  vi.spyOn(program.auditCluster, "auditCluster").mockImplementation(async (options) =>
    verify(model, options),
  );
  vi.spyOn(program.report, "formatReport").mockImplementation(
    ({ verdict }) => `${verdict.passing} of ${verdict.members.length} members pass.`,
  );
  vi.spyOn(program.report, "reportToJson").mockImplementation((report) => ({
    verified: program.report.isAccepted(report),
  }));
}

function respond(model: Model, cvm: ModelCvm, path: string): readonly [number, object] {
  const { roster, world } = model;
  const { identity, appId, node } = cvm;
  const exit = {
    startId: hash("sha256", `start ${node?.bootKey}`),
    time: "2027-01-01T00:00:00.000Z",
    exitCode: 1,
    reason: "the release has a defect",
    count: Math.max(1, node?.crashCount ?? 0),
  };
  if (node?.standing === "failed") return [503, { detail: exit.reason, startFailure: exit }];
  if (path === "/health" && listServing(model).includes(cvm) && hasFailingDaemon(world, cvm))
    return [503, { detail: "a daemon keeps failing", ready: true }];
  if (path === "/health")
    return listServing(model).includes(cvm)
      ? [200, { health: "true" }]
      : [503, { detail: "it does not serve" }];
  if (path === "/attestation") {
    const facts = {
      appId,
      composeHash: hashFile(cvm.appCompose),
      osImageHash: cvm.image.hash.slice(2),
    };
    const pck = { deviceId: getDeviceId(cvm.device ?? cvm.machine).slice(2) };
    return [200, { pck, log: { facts }, proof: { keyProof: identity.proof } }];
  }
  if (path !== "/status") return [404, { detail: "the model has no such route" }];
  const role = findSeat(roster.members, cvm)?.slot === roster.leader ? "leader" : "follower";
  const number = roster.recoveryCount;
  const version = world.oldVersions.get(node?.bootKey ?? "") ?? manifest.version;
  const status = {
    node: { wallet: identity.wallet, bootKey: node?.bootKey, appEpoch: 0, version },
    role: listJoined(model).includes(cvm) ? role : "starting",
    chain: { ageMs: 0 },
    osMismatches: world.osMismatches,
    ...(node !== null && node.crashCount > 0 && { lastExit: exit }),
    ...(number > 0 && { recovery: { number, isComplete: number === world.restoredRecovery } }),
  };
  return [200, status];
}

async function restore(model: Model, cvm: ModelCvm, ticket: string | Uint8Array) {
  const declared = (await readRecoveries(model.chain.rpc, `0x${cvm.appId}`)).at(-1);
  assert(listJoined(model).includes(cvm), "the new members have no leader");
  assert(declared?.ticketHash === `0x${hash("sha256", ticket)}`, "that backup is not declared");
  const wasFinished = model.world.restoredRecovery === declared.number;
  model.world.restoredRecovery = declared.number;
  return {
    position: 0,
    renumbered: 0,
    notes: [],
    isFinished: true,
    revision: 1,
    resumedAt: 0,
    wasFinished,
  };
}

function passes({ node, appCompose }: ModelCvm, { composeHash }: VerifyOptions): boolean {
  return node?.standing !== "lockedOut" && composeHash.includes(hashFile(appCompose));
}

/** The report has only the fields that decide whether it is accepted, and the members' addresses. */
function verify(model: Model, options: VerifyOptions): Report {
  const members = model.roster.members.map((seat) => {
    const cvm = listServing(model).find((one) => findSeat([seat], one));
    return {
      wallet: seat.wallet.toLowerCase(),
      findings: [{ check: "compose hash", actual: cvm && hashFile(cvm.appCompose) }],
      endpoint: cvm?.node?.url,
      pin: `sha256//${cvm?.node?.bootKey}`,
      passes: cvm !== undefined && passes(cvm, options),
    };
  });
  const nodeNames = new Map(
    model.world.cvms.map((cvm) => [cvm.identity.wallet, getMemberName(cvm)]),
  );
  const verdict = {
    cluster: { view: { mandate: model.roster.mandate }, members: [] },
    members,
    given: null,
    quorum: quorumSize(members.length),
    logs: { forks: [] },
    passing: members.filter((member) => member.passes).length,
  };
  return {
    verdict,
    target: { pinned: true, nodeNames },
    quorumIsEnough: options.quorum,
  } as unknown as Report;
}
