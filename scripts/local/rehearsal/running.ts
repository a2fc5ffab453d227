/** How the commands in a workspace find the rehearsal that runs in another process. */
import { z } from "zod";
import { createRpcEndpoint, type Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { readTextIfExists } from "../../../node/src/lib/textFile.ts";
import type { Address } from "../../deploymentState/deployment.ts";
import { UsageError } from "../../lib/command.ts";
import { ChangeError } from "../../lib/failure.ts";
import { faultSchema } from "../control/messages.ts";

const hex = z.templateLiteral(["0x", z.string()]);

const runningSchema = z.object({
  /** The folder of the rehearsal's cluster. */
  dir: z.string(),
  workspace: z.string(),
  /** The folder of the user's service; absent in a clone. */
  project: z.string().optional(),
  /** The script that enters the workspace. */
  script: z.string(),
  basePort: z.int(),
  rpc: z.string(),
  kms: hex,
  operator: z.string(),
  /** The accounts of the other holders, by the names of their keystores in the guide. */
  holders: z.record(z.string(), z.string()),
  /** The account that owns the contracts of apps. */
  appOwner: hex,
  root: z.string(),
  /** Empty if Phala Cloud is simulated. */
  vmmUrls: z.array(z.string()).readonly(),
  sharesMachines: z.boolean(),
  /** The dashboard's URL. */
  machinesUrl: z.string(),
  pccsUrl: z.string(),
  environment: z.record(z.string(), z.string()),
});

const cvmSchema = z.object({
  id: z.string(),
  machine: z.string(),
  osImageHash: hex,
  url: z.string(),
  /** Its node's process; null while that does not run. */
  pid: z.int().nullable(),
  dataDir: z.string(),
  marks: z.array(z.object({ text: z.string(), hampers: z.boolean() })).readonly(),
});

export const faultOrderSchema = z.object({
  request: faultSchema,
  /** The members' numbers, by the ids of their CVMs. */
  members: z.record(z.string(), z.int()),
});

export type RunningRehearsal = z.infer<typeof runningSchema>;
export type FaultOrder = z.infer<typeof faultOrderSchema>;
export type ListedCvm = z.infer<typeof cvmSchema>;

type RehearsedCluster = {
  readonly contract: Address;
  readonly members: readonly { readonly number: number; readonly cvm: ListedCvm | null }[];
};

const rpcTimeoutMs = 30_000;

/** @returns null unless this terminal has entered a workspace */
export function findRunningRehearsal(): RunningRehearsal | null {
  const { DSTACK_CLUSTER_REHEARSAL: file = "" } = process.env;
  return file === "" ? null : readRunningRehearsal(file);
}

/** @throws UsageError if the rehearsal has ended */
export function readRunningRehearsal(file: string): RunningRehearsal {
  const text = readTextIfExists(file);
  if (text === null)
    throw new UsageError("this terminal's rehearsal has ended: open a new terminal");
  try {
    return runningSchema.parse(JSON.parse(text));
  } catch (cause) {
    const message = `DSTACK_CLUSTER_REHEARSAL names ${file}, which no rehearsal has written: open a new terminal`;
    throw new UsageError(message, { cause });
  }
}

export function openChain({ rpc }: Pick<RunningRehearsal, "rpc">): Endpoint {
  return createRpcEndpoint(rpc, 0, rpcTimeoutMs);
}

export async function fetchCluster(rehearsal: RunningRehearsal): Promise<RehearsedCluster> {
  // Loaded only now, because `status` and `app` import this file outside a rehearsal too.
  const { readDeployment } = await import("../../deploymentState/deployment.ts");
  const deployment = await readDeployment(rehearsal.dir);
  if (deployment?.contract == null)
    throw new Error(`${rehearsal.dir} has lost its deployment: start a new rehearsal`);
  const cvms = await fetchCvms(rehearsal);
  const members = Object.keys(deployment.members).map((name) => {
    const id = deployment.hosting?.members[name]?.cvm;
    return {
      number: Number(name.replace(/^node/, "")),
      cvm: cvms.find((cvm) => cvm.id === id) ?? null,
    };
  });
  return {
    contract: deployment.contract,
    members: members.toSorted((a, b) => a.number - b.number),
  };
}

async function fetchCvms({ machinesUrl }: RunningRehearsal): Promise<readonly ListedCvm[]> {
  const response = await fetch(machinesUrl).catch((cause: unknown) => {
    throw new Error("this terminal's rehearsal does not respond: start a new one", { cause });
  });
  return z.array(cvmSchema).parse(await response.json());
}

/** @returns a description of what was done. @throws ChangeError */
export async function orderFault(
  { machinesUrl }: RunningRehearsal,
  order: FaultOrder,
): Promise<string> {
  const response = await fetch(`${machinesUrl}/fault`, {
    method: "PUT",
    body: JSON.stringify(order),
  });
  const text = await response.text();
  if (!response.ok) throw new ChangeError(text);
  return text;
}

export function refuseFault(action: string): never {
  throw new ChangeError(
    `a rehearsal cannot ${action}: for that, run \`npx dstack-cluster start --production --faults\` in a new terminal`,
  );
}
