/** Gives a local cluster new simulated machines once a recovery has ended the memberships of the old ones. */
import { existsSync } from "node:fs";
import { rename } from "node:fs/promises";
import { basename, join } from "node:path";
import { readRecoveries } from "../../../node/src/chain/contract/recoveries.ts";
import { contractRevision, recoveryRevision } from "../../../node/src/chain/contract/version.ts";
import { makePrivateFolder } from "../../../node/src/lib/folder.ts";
import { nodeName } from "../../clusterAccess/addresses.ts";
import { type ClusterRecord, nodeNumbers } from "../../clusterAccess/record.ts";
import { membershipReader } from "../../contracts/membership.ts";
import { openOutbox } from "../../contracts/outbox.ts";
import { encodeMint } from "../../contracts/tokens.ts";
import type { ReplaceOptions } from "../clusterType.ts";
import type { Context } from "../context.ts";
import { agentServiceName } from "../members/change.ts";
import { agentsName, startAgents } from "../nodes.ts";
import { openLocalContract, sendAsOwner } from "./owner.ts";

const agentGraceMs = 1_000;

/**
 * Does nothing unless the contract has a recovery that is later than the machines. The record changes only after the
 * disks are moved, so an interrupted call can be repeated. It starts the guest agents, but not the nodes.
 */
export async function replaceAbandonedMachines(
  context: Context,
  { keepsOld = false }: ReplaceOptions = {},
): Promise<void> {
  const record = context.record();
  if (record.deployment === null) return;
  const { rpc, contract } = openLocalContract(context);
  // This also covers a chain that has lost the contract, which the set-up reports.
  if ((await contractRevision(rpc, contract)) < recoveryRevision) return;
  const generation = (await readRecoveries(rpc, contract)).length;
  if (generation <= (record.generation ?? 0)) return;

  const numbers = listStayingNumbers(record).map((number, index) =>
    keepsOld ? record.lastNumber + 1 + index : number,
  );
  await mintTokens(context, numbers);
  if (!keepsOld) await setMachinesAside(context, generation);
  await context.update({
    generation,
    nodes: numbers.map((number) => ({ number, wallet: null, leaving: false })),
    lastNumber: Math.max(record.lastNumber, ...numbers),
  });
  await startAgents(context, keepsOld ? `${agentsName}-new${generation}` : agentsName, numbers);
}

/** A node that was leaving gets no new machine. */
export function listStayingNumbers({ nodes }: ClusterRecord): readonly number[] {
  return nodeNumbers({ nodes: nodes.filter(({ leaving }) => !leaving) });
}

/** The set-up assigns these tokens. It mints them itself if the operator is the owner. */
async function mintTokens(context: Context, numbers: readonly number[]): Promise<void> {
  const { rpc, contract } = openLocalContract(context);
  const [{ from: operator }, reader] = [await openOutbox(rpc), membershipReader(rpc, contract)];
  if ((await reader.owner()) === operator) return;
  const minted = await reader.spareTokens(operator, numbers.length);
  await sendAsOwner(context, async (outbox) => {
    for (const name of numbers.slice(minted.length).map(nodeName))
      await outbox.send(`mint ${name}'s token`, { to: contract, data: encodeMint(operator, name) });
  });
}

async function setMachinesAside(context: Context, generation: number): Promise<void> {
  const { layout, supervisor, record, report } = context;
  const numbers = nodeNumbers(record());
  const names = numbers.map(nodeName);
  const agents = [agentsName, `${agentsName}-new${record().generation}`];
  await supervisor.stop(names, 0);
  await supervisor.stop([...agents, ...numbers.map(agentServiceName)], agentGraceMs);
  // Loaded only now, because it would delay every other start.
  await (await import("../workloads.ts")).removeWorkloads(layout);
  const disks = [...names.map(layout.nodeDir), layout.savedDir].filter(existsSync);
  if (disks.length === 0) return;
  const folder = join(layout.abandonedDir, String(generation));
  await makePrivateFolder(folder);
  for (const disk of disks) await rename(disk, join(folder, basename(disk)));
  report(`recovery   the old disks are now in ${folder}`);
}
