/** How the commands in a workspace find the rehearsal that runs in another process. */
import { z } from "zod";
import { createRpcEndpoint, type Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { readTextIfExists } from "../../../node/src/lib/textFile.ts";
import { UsageError } from "../../lib/command.ts";
import { type Address, readDeployment } from "../../operations/deploy/deployment.ts";

const hex = z.templateLiteral(["0x", z.string()]);

const runningSchema = z.object({
  /** The folder of the rehearsal's cluster. */
  dir: z.string(),
  workspace: z.string(),
  /** The script that enters the workspace. */
  script: z.string(),
  basePort: z.int(),
  rpc: z.string(),
  kms: hex,
  operator: z.string(),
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

const cvmSchema = z.object({ id: z.string(), machine: z.string(), osImageHash: hex });

export type RunningRehearsal = z.infer<typeof runningSchema>;
export type ListedCvm = z.infer<typeof cvmSchema>;

type RehearsedCluster = {
  readonly contract: Address;
  readonly members: readonly { readonly name: string; readonly cvm: ListedCvm | null }[];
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
    throw new UsageError("this terminal's rehearsal has ended: open a new terminal in the clone");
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
  const deployment = await readDeployment(rehearsal.dir);
  if (deployment?.contract == null)
    throw new Error(`${rehearsal.dir} has lost its deployment: start a new rehearsal`);
  const cvms = await fetchCvms(rehearsal);
  const members = Object.keys(deployment.members).map((name) => {
    const id = deployment.hosting?.members[name]?.cvm;
    return { name, cvm: cvms.find((cvm) => cvm.id === id) ?? null };
  });
  return { contract: deployment.contract, members };
}

async function fetchCvms({ machinesUrl }: RunningRehearsal): Promise<readonly ListedCvm[]> {
  const response = await fetch(machinesUrl).catch((cause: unknown) => {
    throw new Error("this terminal's rehearsal does not respond: start a new one", { cause });
  });
  return z.array(cvmSchema).parse(await response.json());
}
