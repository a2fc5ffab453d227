/** `rotate-app-key`: moves a cluster to new keys under the same KMS root. The contract's owner signs. */
import { Argument, type Command } from "commander";
import {
  findEpochProblem,
  listObstacles,
  phalaEpochProblem,
  planRotation,
  type Rotation,
  type RotationAction,
  readRotation,
  rotationActions,
} from "../deploy/plan/appKeyRotation.ts";
import { newBackupAdvice, restartWarning } from "../deploy/plan/kmsRoots.ts";
import { confirmAndSend, printPending } from "../deploy/transactions/confirmAndSend.ts";
import { settingGoal } from "../deploy/transactions/timelockConflicts.ts";
import { type Address, readDeployment } from "../deploymentState/deployment.ts";
import { wholeNumber } from "../lib/arguments.ts";
import { exitCodes, newCommand, type Result } from "../lib/command.ts";
import { printLine } from "../lib/terminal.ts";
import { prepareOwnerCall, withOwnerOptions } from "./ownerCall.ts";

type Options = {
  readonly dir: string;
  readonly epoch?: number;
  readonly rpc?: string;
  readonly contract?: Address;
  readonly unlocked?: Address;
};

const epochMax = 999_999;

const warnings: Readonly<Record<RotationAction, string>> = {
  start:
    "From now on, a CVM boots only if the KMS and its OS image support app epochs. Running members serve on. " +
    `${restartWarning} Boot a new CVM first, and run \`rotate-app-key cancel\` if it gets no keys.`,
  finish: `This replaces the members' shared secrets, and the wallets of services. ${newBackupAdvice}`,
  cancel:
    "A CVM that has booted since the start cannot open its disk again. Replace it before it reboots.",
};

export function command(): Command {
  const baseCommand = newCommand({
    name: "rotate-app-key",
    description:
      "Has dstack's KMS derive new keys for the cluster, after its keys may have leaked. Run `start`, replace each " +
      "member with a new CVM, and run `finish`. Without a step, it shows what remains to be done.",
    notes:
      "Read docs/operate/rotate-keys.md first. Remove the code, OS image or device that leaked before you start.",
    examples: [
      ["rotate-app-key start --contract 0x… --account me", "starts the next app epoch"],
      ["rotate-app-key --contract 0x…", "lists the members that have old keys"],
      ["rotate-app-key finish --contract 0x… --account me", "stops accepting the old keys"],
    ],
  }).addArgument(new Argument("[step]", "the transaction to send").choices(rotationActions));
  return withOwnerOptions(baseCommand)
    .option("--dir <folder>", "the deployment, whose RPC_URLS confirm the epochs", "deployment")
    .option("--epoch <n>", "the app epoch before this step, if they cannot confirm it", (text) =>
      wholeNumber(text, 0, epochMax),
    );
}

export async function main(args: readonly string[]): Promise<Result> {
  const parsed = command().parse(args, { from: "user" });
  const action = parsed.processedArgs[0] as RotationAction | undefined;
  const { contract, rpc, owner, sendOptions } = await prepareOwnerCall(parsed);
  const rotation = await readRotation(rpc, contract);
  const document = { contract, ...rotation };
  if (action === undefined) {
    await printPending(rpc, { contract });
    return { exitCode: exitCodes.success, document, text: describeRotation(rotation) };
  }
  const options = parsed.opts<Options>();
  const problem =
    (action === "start" ? await findProviderProblem(options) : null) ??
    (await confirmEpochs(options, rotation));
  const plan = problem === null ? planRotation(action, rotation) : { refusals: [problem] };
  if ("refusals" in plan) {
    const text = formatList("Nothing was sent:", plan.refusals);
    return { exitCode: exitCodes.failure, document: { ...document, ...plan }, text };
  }
  printLine(warnings[action]);
  const step = { ...plan.call, by: owner, to: contract, value: 0n };
  const goal = settingGoal(contract, ["setAppEpochs"], [step.data]);
  return confirmAndSend(rpc, [step], sendOptions, document, goal);
}

async function findProviderProblem({ dir, contract }: Options): Promise<string | null> {
  const saved = contract === undefined ? null : await readDeployment(dir);
  if (saved?.hosting?.provider !== "phala" || saved.contract !== contract) return null;
  return `${phalaEpochProblem}: move to a new contract instead, as docs/operate/migrate.md describes`;
}

/** @returns why the epochs are not confirmed; null if they are, or if this is the local cluster */
async function confirmEpochs(options: Options, rotation: Rotation): Promise<string | null> {
  const { dir, epoch, rpc: rpcUrl, contract, unlocked } = options;
  if (contract === undefined || rpcUrl === undefined) return null;
  const saved = await readDeployment(dir);
  const deployment = saved?.contract === contract ? saved : null;
  const endpoints = { rpcUrl, dir, deployment, isUnlocked: unlocked !== undefined };
  return await findEpochProblem(endpoints, contract, rotation, epoch);
}

function describeRotation(rotation: Rotation): string {
  const { oldest, current } = rotation;
  if (oldest === current) return `The app has epoch ${current}. No rotation is in progress.`;
  const obstacles = listObstacles("finish", rotation);
  return obstacles.length === 0
    ? `All members have keys of app epoch ${current}. Run this with \`finish\`.`
    : formatList(`The rotation to app epoch ${current} waits for these members:`, obstacles);
}

function formatList(heading: string, lines: readonly string[]): string {
  return [heading, ...lines.map((line) => `  ${line}`)].join("\n");
}
