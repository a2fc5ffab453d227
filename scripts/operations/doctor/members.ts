/**
 * Checks the members: their wallets' balances, whether they are reachable at their registered endpoints, and whether
 * the contract still allows what they run.
 */
import { once } from "node:events";
import { isIP } from "node:net";
import { connect } from "node:tls";
import { z } from "zod";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import type { MemberRecord } from "../../../node/src/runtime/ports.ts";
import { readCertificateKey } from "../../../node/src/transport/identity.ts";
import { describeError } from "../../lib/failure.ts";
import { readMemberNames } from "../../lib/memberNames.ts";
import { viemAt } from "../../lib/viem.ts";
import { findMissingEntries } from "../deploy/allowlists.ts";
import { type Address, type Deployment, memberName } from "../deploy/deployment.ts";
import { dailyGas } from "../deploy/gas.ts";
import { readAllowlists } from "../deploy/membership.ts";
import { formatEther } from "../deploy/report.ts";
import { fetchMeasurements } from "../deploy/running.ts";
import { openContract } from "../verify/contract.ts";
import { createNodeClient } from "../verify/node.ts";
import { type Diagnosis, doubtful, failure, healthy } from "./diagnosis.ts";

const daysMin = 30;
const fundRemedy = "send it ether, or `dstack-cluster deploy` does";

export type MembersOptions = {
  readonly contract: Address;
  /** Wallets by the members' names, if a deployment lists them. */
  readonly names: Deployment["members"];
  readonly anchorEveryMs: number | null;
  readonly timeoutMs: number;
};

type Subject = { readonly name: string; readonly member: MemberRecord };

export async function checkMembers(
  rpc: Endpoint,
  { contract, names, anchorEveryMs, timeoutMs }: MembersOptions,
): Promise<readonly Diagnosis[]> {
  const cluster = await openContract([rpc], contract).read();
  const { members, pending } = cluster;
  const tokenNames = await readMemberNames(rpc, contract, cluster);
  const price = await viemAt(rpc).getGasPrice();
  const daily = price * dailyGas(anchorEveryMs);
  const checks = [...members, ...pending].map(async (member) => {
    const { id: wallet } = member;
    const subject = { name: memberName(names, wallet) ?? tokenNames.get(wallet) ?? wallet, member };
    return [
      checkGas(subject, await viemAt(rpc).getBalance({ address: wallet as Address }), daily),
      await checkClientEndpoint(subject, timeoutMs),
      await checkPeerEndpoint(subject, timeoutMs),
      ...(await checkAllowlists(rpc, contract, subject)),
    ];
  });
  return (await Promise.all(checks)).flat();
}

function checkGas({ name, member: { id } }: Subject, balance: bigint, daily: bigint): Diagnosis {
  const check = `${name}: gas`;
  const days = daily === 0n ? Number.POSITIVE_INFINITY : Number(balance / daily);
  const found = `${formatEther(balance)} in ${id}, for ${days} days at today's price`;
  if (days >= daysMin) return healthy(check, found);
  return days < 1 ? failure(check, found, fundRemedy) : doubtful(check, found, fundRemedy);
}

const statusSchema = z.object({
  waitingFor: z.string().optional(),
  attestation: z.string().optional(),
  away: z
    .array(
      z.object({ part: z.string(), since: z.string(), reason: z.string(), affects: z.string() }),
    )
    .default([]),
});

/** Checks whether the member serves clients. If not, reports the member's own reasons. */
export async function checkClientEndpoint(
  { name, member }: { readonly name: string; readonly member: Pick<MemberRecord, "endpoint"> },
  timeoutMs: number,
  ifUnreachable = unreachableRemedy,
): Promise<Diagnosis> {
  const { endpoint } = member;
  const check = `${name}: clients`;
  const line = createNodeClient(endpoint, timeoutMs);
  const health = await line.fetchJson(z.unknown(), "/health");
  const status = await line.fetchJson(statusSchema, "/status");
  if (health.kind === "answer") {
    const away = (status.kind === "none" ? [] : status.value.away).map(
      ({ part, since, reason, affects }) => `the ${part} since ${since} (${reason}): ${affects}`,
    );
    if (away.length === 0) return healthy(check, `${endpoint} serves`);
    return failure(
      check,
      `${endpoint} serves, but without ${away.join("; and without ")}`,
      "fix that, and run `doctor` again",
    );
  }
  if (status.kind === "none") return failure(check, `${endpoint}${health.reason}`, ifUnreachable);
  const { waitingFor = "", attestation = "" } = status.value;
  const others = [
    ...(health.reason.includes(waitingFor) ? [] : [`it waits for ${waitingFor}`]),
    ...(health.reason.includes(attestation) ? [] : [attestation]),
  ];
  const found = [`${endpoint}${health.reason}`, ...others].join("; ");
  return failure(check, found, "fix that, and run `doctor` again");
}

/** A member that runs what the contract does not list is removed before long. */
async function checkAllowlists(
  rpc: Endpoint,
  contract: Address,
  { name, member }: Subject,
): Promise<readonly Diagnosis[]> {
  const runs = await fetchMeasurements(member);
  // Then the member does not serve clients either, which has its own line.
  if ("unknown" in runs) return [];
  const { composeHash, deviceId, osImageHash } = runs;
  const lists = await readAllowlists(rpc, contract, {
    composeHashes: [composeHash],
    devices: [deviceId],
    osImages: osImageHash === null ? [] : [osImageHash],
  });
  const lacking = findMissingEntries(runs, lists);
  const check = `${name}: lists`;
  if (lacking.length === 0) return [healthy(check, "the contract allows what it runs")];
  const remedy = `\`dstack-cluster deploy ${lacking.join(" ")}\` fixes it`;
  return [failure(check, "the contract does not allow what it runs: it is removed", remedy)];
}

const unreachableRemedy =
  "is its CVM running, and published by the gateway with TLS passed through (…s)?";

/** Connects as the member's peers do: to the address, and with the key, that the contract names. */
async function checkPeerEndpoint({ name, member }: Subject, timeoutMs: number): Promise<Diagnosis> {
  const { peerEndpoint, bootKey } = member;
  const check = `${name}: peers`;
  const { hostname: host, port } = new URL(`https://${peerEndpoint}`);
  const named = isIP(host) === 0 ? { servername: host } : {};
  const socket = connect({ host, port: Number(port || 443), ...named, rejectUnauthorized: false });
  try {
    await once(socket, "secureConnect", { signal: AbortSignal.timeout(timeoutMs) });
    const isItself = readCertificateKey(socket.getPeerX509Certificate()) === bootKey;
    if (isItself) return healthy(check, `${peerEndpoint} has its boot key`);
    const remedy = "another machine is there, or it restarted just now: run `doctor` again";
    return failure(check, `${peerEndpoint} has another key than the contract names`, remedy);
  } catch (error) {
    return failure(check, `${peerEndpoint}: ${describeError(error)}`, unreachableRemedy);
  } finally {
    socket.on("error", () => undefined).destroy();
  }
}
