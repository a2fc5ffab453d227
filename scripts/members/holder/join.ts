/** A holder's `join`: shows its plan, and carries it out. Each step does only what is missing, so a stopped run goes on where it was. */
import { join } from "node:path";
import { writeDurably } from "../../../node/src/lib/durableFile.ts";
import { readEnvironmentText } from "../../../node/src/lib/textFile.ts";
import { membershipReader } from "../../contracts/membership.ts";
import { encodeAssign } from "../../contracts/tokens.ts";
import { awaitHealth, awaitResponse } from "../../deploy/cvms/awaitMember.ts";
import { recordEnvironment } from "../../deploy/cvms/memberEnvironment.ts";
import { awaitWallet, createCvm } from "../../deploy/cvms/newMembers.ts";
import { updateMembers } from "../../deploy/cvms/rollingRestart.ts";
import { listMembers } from "../../deploy/cvms/rollout.ts";
import { changeImage, updateMember } from "../../deploy/cvms/updateMember.ts";
import { HopelessError } from "../../deploy/cvms/wait.ts";
import { chooseFunds, findFundProblems, fundSteps } from "../../deploy/plan/funds.ts";
import type { Step } from "../../deploy/plan/planTypes.ts";
import { confirm } from "../../deploy/transactions/confirm.ts";
import {
  addDataFees,
  adjustGas,
  gasLimits,
  readStateCosts,
  requireAffordable,
} from "../../deploy/transactions/gas.ts";
import {
  formatEther,
  formatPlan,
  stepsToJson,
  totalCost,
} from "../../deploy/transactions/report.ts";
import { sendSteps } from "../../deploy/transactions/sendSteps.ts";
import { type Address, fileNames } from "../../deploymentState/deployment.ts";
import { withAllowedVariables } from "../../deploymentState/files.ts";
import { exitCodes, type Result, UsageError } from "../../lib/command.ts";
import { describeError } from "../../lib/failure.ts";
import { printError, printLine } from "../../lib/terminal.ts";
import { createViemActions } from "../../lib/viem.ts";
import { type Holding, listNames, releaseToken, warnOfApproval } from "./holding.ts";
import { type JoinOptions, type JoinPlan, planJoin, type Seat } from "./joinPlan.ts";
import { writeMemberRecord } from "./memberFolder.ts";

/** Stands in for a wallet that no CVM has reported yet. */
const futureWallet = `0x${"ff".repeat(20)}` as const;

export async function joinCluster(holding: Holding, options: JoinOptions): Promise<Result> {
  const { rpc, signer, price } = holding;
  const plan = await planJoin(holding, options);
  const { changes, seats, problems, unused } = plan;
  const { steps, funds } = await planTransactions(holding, options, plan);
  const actions = await listActions(plan);
  printLine([...changes, ...actions, formatPlan(steps, price, "Transactions")].join("\n"));
  for (const { token } of seats) await warnOfApproval(holding, token);
  const balance = await createViemActions(rpc).getBalance({ address: signer.address });
  if (balance < totalCost(steps, price))
    throw new Error(
      `${signer.address} has only ${formatEther(balance)}, which is less than the plan may cost: send it more ether`,
    );
  const exitCode = problems.length === 0 ? exitCodes.success : exitCodes.failure;
  const document = {
    members: seats.map(({ name, token }) => ({ name, token: token.id })),
    changes,
    actions,
    missing: stepsToJson(steps, price),
    unusedCvms: unused,
    ...(problems.length > 0 && { error: problems.join("; ") }),
  };
  if (options.dryRun) return { exitCode, document };
  if (
    changes.length + actions.length + steps.length > 0 &&
    !options.yes &&
    !(await confirm("Go on?"))
  )
    return { exitCode: exitCodes.failure, document, text: "Nothing was done." };
  await execute(holding, plan, funds).catch((cause: unknown) => {
    throw new Error(
      `${describeError(cause)}; run the same command to go on; it pays for nothing twice`,
      { cause },
    );
  });
  const state = plan.obstacle === null ? "Serving" : `Running, but ${plan.obstacle}. Your members`;
  const deletions = unused.map(
    (cvm) => `No member needs the CVM ${cvm} any more: delete it, if it still exists.`,
  );
  return { exitCode, document, text: [`${state}: ${listNames(seats)}.`, ...deletions].join("\n") };
}

async function listActions({
  rollout,
  placements,
  existing,
  imageChanges,
}: JoinPlan): Promise<readonly string[]> {
  const { text: size } = await rollout.provider.describeCvm();
  return [
    ...placements.map(
      ({ member, machine, image }) =>
        `${member} gets a CVM on ${machine.name}, with ${image.name}, ${size}.`,
    ),
    ...existing.flatMap(({ name, isOutdated, hasOtherFile, cvm }) => [
      ...(imageChanges.has(name) ? [`${name} restarts with ${imageChanges.get(name)?.name}.`] : []),
      ...(isOutdated
        ? [`${name} restarts with the new ${hasOtherFile ? "file" : "environment"}.`]
        : []),
      ...(cvm.state === "stopped" && !imageChanges.has(name)
        ? [`${name} is stopped, and starts.`]
        : []),
    ]),
  ];
}

async function planTransactions(
  holding: Holding,
  options: JoinOptions,
  { seats, rollout }: JoinPlan,
) {
  const { rpc, prices, price, record, signer } = holding;
  const costs = await readStateCosts(rpc);
  requireAffordable(price, rollout.values, costs);
  const [problem] = findFundProblems(options, prices, costs);
  if (problem !== undefined) throw new UsageError(problem);
  const { funds, fundWarnings } = chooseFunds(options.fund, rollout.values, prices, costs);
  for (const warning of fundWarnings) printError(`warning: ${warning}`);
  const steps: Step[] = [];
  for (const seat of seats) {
    const own = await planAdmission(holding, seat, findWallet(record.wallets, seat.name), funds);
    const [assignment] = own;
    if (assignment && !seat.isAssigned && seat.token.wallet !== signer.address) {
      const what = `remove the former member of ${seat.token.name}, ${seat.token.wallet}`;
      steps.push({ ...assignment, what, gas: gasLimits.retire + gasLimits.assign });
    }
    steps.push(...own);
  }
  return { funds, steps: addDataFees(adjustGas(steps, costs), prices.dataFee) };
}

async function planAdmission(
  { rpc, contract, signer }: Holding,
  { token, name, isAssigned }: Seat,
  wallet: Address,
  funds: bigint,
): Promise<readonly Step[]> {
  const balance =
    wallet === futureWallet ? 0n : await createViemActions(rpc).getBalance({ address: wallet });
  const assignment = {
    what: `lend token ${token.id} to ${name}`,
    by: signer.address,
    to: contract,
    data: encodeAssign(token.id, wallet),
    value: 0n,
    gas: gasLimits.assign,
  };
  const desired = { deployment: { members: { [name]: wallet } }, funds };
  return [
    ...(isAssigned ? [] : [assignment]),
    ...fundSteps(desired, { balances: new Map([[wallet, balance]]) }),
  ];
}

async function execute(holding: Holding, plan: JoinPlan, funds: bigint): Promise<void> {
  const { rpc, record, signer } = holding;
  const { rollout, seats, imageChanges } = plan;
  const { dir, appCompose } = rollout;
  await writeMemberRecord(dir, record);
  await writeDurably(join(dir, fileNames.appCompose), appCompose);
  for (const { name, token } of seats) {
    const path = join(dir, `${name}.env`);
    const lines = withAllowedVariables(readEnvironmentText(path) ?? "", appCompose);
    // Without TOKEN_ID, another holder could make the node register with a token of its own.
    await writeDurably(path, lines.replace(/^TOKEN_ID=$/m, `$&${token.id}`), { mode: 0o600 });
  }
  for (const seat of seats) {
    const wallet = (seat.isActive ? seat.token.wallet : await boot(holding, plan, seat)) as Address;
    // The former member goes only now, so that the token is idle for just one transaction.
    if (!seat.isAssigned) await releaseToken(holding, seat.token);
    const steps = await planAdmission(holding, seat, wallet, funds);
    await sendSteps(rpc, steps, { signer, log: printLine, plan: [] });
    if (!seat.isActive && plan.obstacle === null)
      await awaitHealth(rollout, record.placed, seat.name);
  }
  const active = seats.filter(({ isActive }) => isActive).map(({ name }) => name);
  await updateMembers(
    rollout,
    record.placed,
    new Map([...imageChanges].filter(([name]) => active.includes(name))),
  );
  // A cold start may need other holders too, so this does not wait for it.
  for (const { name } of seats)
    await (plan.obstacle === null ? awaitHealth : awaitResponse)(rollout, record.placed, name);
  for (const member of await listMembers(rollout, record.placed))
    if (!member.isRetired) await recordEnvironment(rollout, member);
}

/** For a member that is new or was removed. The cluster does not notice its restarts. */
async function boot(holding: Holding, plan: JoinPlan, { name, token }: Seat): Promise<Address> {
  const { rpc, contract, record, deployment, membership, signer } = holding;
  const { rollout } = plan;
  const placement = plan.placements.find(({ member }) => member === name);
  const member = plan.existing.find((one) => one.name === name);
  const image = plan.imageChanges.get(name);
  if (placement !== undefined) {
    const place = { ...record.placed[name], machine: placement.machine.name, cvm: null };
    await createCvm(rollout, { ...record.placed, [name]: place }, placement, (placed) =>
      writeMemberRecord(rollout.dir, Object.assign(record, { placed })),
    );
  }
  try {
    const { standing } = await membershipReader(rpc, contract).node(
      findWallet(record.wallets, name),
    );
    if (member && image) await changeImage(rollout, record.placed, member, image);
    // A node that has left registers again only after a restart.
    else if (member && (member.isOutdated || standing === "left"))
      await updateMember(rollout, record.placed, member);
    const { wallet } = await awaitWallet(rollout, record.placed, name);
    record.wallets[name] = wallet;
    await writeMemberRecord(rollout.dir, record);
    return wallet;
  } catch (cause) {
    if (!(cause instanceof HopelessError) || membership.allowAnyDevice) throw cause;
    const invited = deployment.invited?.[token.name];
    // A buyer does not ask for the seller's machines.
    const devices = invited?.holder === signer.address ? invited.devices : [];
    const invitation = [signer.address, ...devices, "DEVICE"];
    throw new Error(
      `${cause.message}. If the contract does not allow that machine, send the owner its device id, for \`deploy --invite "${token.name}=${invitation}"\`. To use another host, leave this one out, and pass --replace`,
      { cause },
    );
  }
}

/** A token may be named `constructor`, which every object has. */
function findWallet(wallets: Holding["record"]["wallets"], name: string) {
  return new Map(Object.entries(wallets)).get(name) ?? futureWallet;
}
