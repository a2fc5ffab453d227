/**
 * Two boots get a channel once each has verified the other's proof (protocol.md, 14.4 and 14.5).
 *
 * A proof is only the block that it names. The steps are those of `tee/verifyBoot.ts` and `tee/own/proveBoot.ts`, which
 * are asynchronous and so cannot run here. Their decisions are the node's own functions.
 */
import { bootsInUse } from "../../../node/src/runtime/channels.ts";
import {
  aloneMsMax,
  type ChainProgress,
  chooseProofCheck,
  isBehind,
  lagMsMax,
  listProofBlocks,
  measureAgeMs,
  measureProgress,
  needsWitnesses,
  recordHead,
} from "../../../node/src/runtime/contract/chainProgress.ts";
import {
  findUnconfirmedBoot,
  listStatedBlocks,
} from "../../../node/src/runtime/contract/witnesses.ts";
import type { Block, ChainView } from "../../../node/src/runtime/ports.ts";
import type { Process } from "../process/process.ts";
import type { ShownBlocks } from "../world/chain.ts";
import { every, type World } from "../world/world.ts";
import {
  type Attester,
  adoptStoredAdmissions,
  attesters,
  canTalk,
  createAttester,
  fetchStatements,
  findAdmission,
  readAdmission,
  readClock,
} from "./knowledge.ts";

/** The defaults of `QUOTE_AGE_MS_MAX` and `REATTEST_EVERY_MS`. */
const quoteAgeMsMax = 600_000;
const reattestEveryMs = 300_000;
/** As in `tee/freshness.ts`. */
const blocksBehindHead = 2n;
const proofBlockAgeMs = 4_000;
/** The pause after a handshake that has failed. */
const redialHeartbeats = 5;

/** Does nothing in a run without attestation. */
export function startAttestation(world: World, process: Process): void {
  const { attestation } = world.scenario;
  if (attestation === undefined) return;
  const attester = createAttester(world, process, attestation.deviceCount);
  attesters.set(process, attester);
  every(world, reattestEveryMs / attestation.clockRate, () => {
    const inUse = bootsInUse(process.replica());
    for (const bootKey of attester.verified)
      if (!inUse.has(bootKey)) attester.verified.delete(bootKey);
    return process.alive();
  });
}

/** Always true in a run without attestation. */
export function shakeHands(from: Process, to: Process): boolean {
  const [dialler, listener] = [attesters.get(from), attesters.get(to)];
  if (dialler === undefined || listener === undefined) return true;
  return verify(listener, dialler) && verify(dialler, listener);
}

function verify(verifier: Attester, prover: Attester): boolean {
  const { world, process, verified, failures } = verifier;
  const { bootKey } = prover.process.boot;
  if (verified.has(bootKey)) return true;
  const atMs = world.queue.nowMs();
  const last = failures.get(bootKey);
  const isTooSoon =
    last !== undefined && atMs - last.atMs < redialHeartbeats * world.scenario.heartbeatMs;
  const proof = isTooSoon || !canTalk(verifier, prover) ? null : prove(prover);
  if (proof === null) return false;
  const problem = findProblem(verifier, prover, proof.block);
  if (problem !== (last?.problem ?? null)) {
    const verdict = problem === null ? "accepts" : `refuses (${problem})`;
    world.trace.note(() => `${process.name} ${verdict} the proof of ${prover.process.name}`);
  }
  if (problem === null) {
    verified.add(bootKey);
    failures.delete(bootKey);
    return true;
  }
  failures.set(bootKey, { problem, atMs });
  proof.isRefused = true;
  return false;
}

function findProblem(verifier: Attester, prover: Attester, block: Block): string | null {
  const { latest, world } = verifier;
  if (latest === null) return "it has no view";
  if (lacksRecord(verifier, prover)) return "the contract does not list it";
  const nowMs = readClock(world);
  if (needsWitnesses(latest, nowMs)) return askWitnesses(verifier, prover, latest.view);
  const read = readHead(verifier);
  const isOnOtherBranch = (read?.blocks.blockAt(block.number) ?? block).hash !== block.hash;
  const isViewOld = measureAgeMs({ ...latest, lagMs: verifier.lagMs }, nowMs) > aloneMsMax;
  const withoutChain = isViewOld ? "by-witnesses" : "alone";
  const check =
    read === null ? withoutChain : chooseProofCheck(block.number, read.progress, isOnOtherBranch);
  if (check === "by-chain" && read?.blocks.blockAt(block.number)?.hash !== block.hash)
    return "quote.blockUnknown";
  if (read !== null && isStale(read.blocks, block)) return "quote.stale";
  const isRead = readAdmission(verifier, prover.machine);
  const entry = findAdmission(verifier, prover.machine);
  const isRecent =
    entry !== undefined &&
    !entry.isStored &&
    !isViewOld &&
    measureAgeMs(entry, nowMs) <= aloneMsMax;
  const isEnough = (isRead || isRecent) && check !== "by-witnesses";
  return isEnough ? null : askWitnesses(verifier, prover, latest.view);
}

/**
 * A proof is compared with the contract's record, which a removed member has only if it registers again. A revoked one
 * cannot, so a real cold start needs a permit. Here it passes, because only the liveness check gives permits.
 */
export function lacksRecord({ latest, world }: Attester, { process: { boot } }: Attester): boolean {
  if (latest === null || world.chain.head().revoked.has(boot.member)) return false;
  return [...latest.view.members, ...latest.view.pending].every(({ id }) => id !== boot.member);
}

function isStale({ head, blockAt }: ShownBlocks, { number }: Block): boolean {
  const outdating = blockAt(number + blocksBehindHead + 1n) ?? head;
  return head.timestampMs - outdating.timestampMs > quoteAgeMsMax;
}

function askWitnesses(verifier: Attester, prover: Attester, view: ChainView): string | null {
  adoptStoredAdmissions(verifier, view);
  const entry = findAdmission(verifier, prover.machine);
  if (entry === undefined) return "it knows no admission of that machine";
  const boot = { member: prover.process.boot.member, entry };
  return findUnconfirmedBoot(view, boot, fetchStatements(verifier, view))?.problem ?? null;
}

function prove(prover: Attester): Attester["proof"] {
  const { proof, latest, world } = prover;
  const nowMs = readClock(world);
  // This clock is fast, but members redial in real time. As on a real node, a refused proof is offered again after the lag.
  const { heartbeatMs, attestation } = world.scenario;
  const redialMs = 2 * redialHeartbeats * heartbeatMs * (attestation?.clockRate ?? 1);
  const lastsMs = proof?.isRefused ? lagMsMax + redialMs : quoteAgeMsMax / 2;
  if (latest === null || (proof !== null && nowMs - proof.createdMs < lastsMs)) return proof;
  const blocks = findProofBlocks(prover, latest.view);
  const turn = proof?.isRefused ? proof.nextTurn : 0;
  const nextTurn = proof?.isRefused && blocks.length > 1 ? turn + 1 : 0;
  const block = blocks[turn % blocks.length] as Block;
  prover.proof = { block, createdMs: nowMs, nextTurn, isRefused: false };
  return prover.proof;
}

function findProofBlocks(prover: Attester, view: ChainView): readonly Block[] {
  const fetchStated = () => listStatedBlocks(view, fetchStatements(prover, view));
  const read = readHead(prover);
  if (read === null) return fetchStated();
  const own = selectOwnBlock(read.blocks, readClock(prover.world));
  return listProofBlocks(own, isBehind(read.progress) ? fetchStated() : [], read.progress);
}

function selectOwnBlock({ head, blockAt }: ShownBlocks, nowMs: number): Block {
  for (let number = head.number - blocksBehindHead; number > 0n; number -= 1n) {
    const block = blockAt(number);
    if (block !== null && nowMs - block.timestampMs >= proofBlockAgeMs) return block;
  }
  return blockAt(0n) ?? head;
}

/** @returns null if the endpoint fails */
function readHead(
  attester: Attester,
): { readonly blocks: ShownBlocks; readonly progress: ChainProgress | null } | null {
  const { world, process } = attester;
  if (!world.chain.request(process.site)) return null;
  const nowMs = readClock(world);
  const blocks = world.chain.showBlocks(process.site);
  attester.head = recordHead(attester.head, blocks.head, nowMs);
  return { blocks, progress: measureProgress([attester.head], 1, { nowMs, dateMs: nowMs }) };
}
