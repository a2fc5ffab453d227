/**
 * `deploy --recover`: checks the backup, and turns the folder's deployment into one with new members. The ordinary
 * `deploy` then does the work.
 */

import { existsSync } from "node:fs";
import { join } from "node:path";
import { readRecoveries } from "../../../node/src/chain/contract/recoveries.ts";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { withSource } from "../../backup/openSource.ts";
import { planRecovery, toRecoveryRequest } from "../../backup/planRecovery.ts";
import { membershipReader } from "../../contracts/membership.ts";
import { type NamedToken, readNamedTokens } from "../../contracts/namedTokens.ts";
import { type Deployment, fileNames, readDeployment } from "../../deploymentState/deployment.ts";
import { type Result, UsageError } from "../../lib/command.ts";
import { readTokenNames } from "../../lib/memberNames.ts";
import { setProgress } from "../../lib/progress.ts";
import { printLine } from "../../lib/terminal.ts";
import { createViemActions } from "../../lib/viem.ts";
import { openProvider } from "../cvms/openProvider.ts";
import type { DeployOptions, RecoveryOptions } from "../options.ts";
import { chooseInvitations, updateInvitations } from "../plan/invitations.ts";
import type { DesiredState } from "../plan/planTypes.ts";
import { requireProviderOptions } from "../provision/providerOptions.ts";
import type { Run } from "../run.ts";
import { openSigner } from "../transactions/signer.ts";
import { formatWayBack, replaceMembers } from "./recoveryFolder.ts";
import {
  describeFinished,
  printRecoveryPlan,
  printSeats,
  warnOfUnfinished,
} from "./recoveryReport.ts";
import { findRecoveryStage } from "./recoveryStage.ts";
import { chooseRecoveryTerms, listOwnHolders } from "./recoveryTerms.ts";
import { findScheduledRecovery, type ScheduledRecovery } from "./scheduledRecovery.ts";

type Deployed = DesiredState["deployment"];

/** Members' numbers only rise, so the newest tokens have the highest. */
const namedTokensMax = 64;

/** The caller holds the lock of the folder. The backup stays open while `deploy` runs. */
export async function withRecovery(
  run: Run<RecoveryOptions>,
  deploy: (run: Run) => Promise<Result>,
): Promise<Result> {
  const { rpc, options } = run;
  const { recover: file, dir, recoveryNumber } = options;
  if (file === undefined) {
    await requireNoUnfinishedRecovery(rpc, options);
    return await deploy(run);
  }
  const saved = await requireFolder(rpc, options);
  const ownKey = join(dir, fileNames.backupKey);
  const identity = options.identity ?? (existsSync(ownKey) ? ownKey : undefined);
  setProgress("Checking the backup");
  return await withSource({ file, identity }, async (source) => {
    const declared = (await readRecoveries(rpc, saved.contract)).map((one) => one.ticketHash);
    const number = declared.length + 1;
    // The stage and the declaration must rest on the same count, even if a recovery is declared just now.
    const plan = { ...(await planRecovery(rpc, saved.contract, source)), number };
    const { ticketHash } = toRecoveryRequest(plan, { genesisSize: 1, expiry: 0 });
    const stage = findRecoveryStage({
      recorded: saved.recovery,
      declared,
      ticketHash,
      number: recoveryNumber,
    });
    if (stage === "finished") return await describeFinished(run, saved, identity);
    if (stage === "declared") {
      if (plan.declared === null)
        throw new UsageError(
          `the declaration does not have this backup's values: to replace it, pass --recovery-number ${number}`,
        );
      printLine(
        `Recovery ${declared.length} is declared, and goes on with ${source.description}.\n`,
      );
      return await deploy({ ...run, recovery: { plan, deployment: saved, identity } });
    }
    const scheduled = await findScheduledRecovery(rpc, saved.contract, { number, ticketHash });
    const earlier = stage === "planned" ? saved.recovery?.unfinished : scheduled?.terms;
    const signer = (await openSigner(options, { rpc, priceMax: 0n }))?.address ?? null;
    const tokens = await readNamedTokens(rpc, saved.contract);
    const lenders = listOwnHolders(saved, tokens);
    const unfinished = await chooseRecoveryTerms(rpc, {
      deployment: saved,
      earlier,
      ticketHash,
      signer,
      lenders,
    });
    if (earlier !== undefined && earlier.expirySeconds !== unfinished.expirySeconds)
      printLine("The earlier declaration expires before it can be executed, so this is a new one.");
    const ownHolders = [unfinished.holder, ...(lenders.length === 1 ? lenders : [])];
    const others = findOthersTokens(saved, tokens, ownHolders);
    const renewed = stage === "new" ? await chooseMembers(run, saved, others) : saved;
    const seats = stage === "new" ? chooseSeats(saved, tokens, scheduled) : saved.invited;
    const invited = chooseInvitations({ ...renewed, invited: seats }, options, []);
    await printRecoveryPlan(rpc, saved.contract, plan, unfinished);
    if (stage === "new") warnOfUnfinished(saved.recovery, ticketHash);
    printSeats({ invited }, others);
    const names = stage === "new" && scheduled ? { delayedTokens: [...scheduled.tokenNames] } : {};
    const deployment = {
      ...renewed,
      ...names,
      ...(invited && { invited }),
      recovery: { number, unfinished },
    };
    return await deploy({ ...run, recovery: { plan, deployment, identity, scheduled } });
  });
}

/** After the declaration, a run without a provider may admit new members, or allow a value that they need. */
async function requireNoUnfinishedRecovery(
  rpc: Endpoint,
  { dir, phala, vmm }: DeployOptions,
): Promise<void> {
  const { contract, recovery } = (await readDeployment(dir)) ?? {};
  if (recovery?.unfinished === undefined || !contract) return;
  const isDeclared = (await readRecoveries(rpc, contract)).length >= recovery.number;
  if (isDeclared && phala !== true && vmm === undefined) return;
  const wayBack = isDeclared ? "" : `. ${formatWayBack(dir, recovery.unfinished)}`;
  throw new UsageError(
    `recovery ${recovery.number} is not finished in ${dir}: expected --recover with its backup${wayBack}`,
  );
}

async function requireFolder(rpc: Endpoint, options: DeployOptions): Promise<Deployed> {
  const { dir } = options;
  const saved = await readDeployment(dir);
  if (saved?.contract == null || saved.creation !== undefined) {
    throw new UsageError(
      `${dir} has no deployed cluster to recover: expected --dir with a copy of the cluster's folder, which may be older than its last change of members`,
    );
  }
  if (options.phala === true || options.vmm !== undefined) requireProviderOptions(options, saved);
  else if (saved.hosting !== undefined)
    throw new UsageError(
      `${dir} was deployed with --${saved.hosting.provider}: expected that option as well`,
    );
  const chainId = await createViemActions(rpc).getChainId();
  if (chainId !== saved.chainId)
    throw new UsageError(`--rpc is on chain ${chainId}, but ${dir} is for chain ${saved.chainId}`);
  return { ...saved, contract: saved.contract };
}

/** The live tokens that are invited, or that none of the owner's accounts holds. */
function findOthersTokens(
  { invited = {} }: Deployed,
  tokens: readonly NamedToken[],
  ownHolders: readonly string[],
): readonly NamedToken[] {
  return tokens.filter(
    ({ name, holder, revoked }) =>
      !revoked && (Object.hasOwn(invited, name) || !ownHolders.includes(holder)),
  );
}

/** The seats go to the tokens' present holders, unless a scheduled recovery has named the earlier ones. */
function chooseSeats(
  saved: Deployed,
  tokens: readonly NamedToken[],
  scheduled: ScheduledRecovery | null,
): Deployment["invited"] {
  const pinned = tokens.map((token) => ({
    ...token,
    ...scheduled?.seats.find(({ name }) => name === token.name),
  }));
  return updateInvitations(saved, pinned);
}

/** By default the owner runs as many members as before, which the contract knows better than an old folder. */
async function chooseMembers(
  { rpc, options, environment, recorder }: Run,
  saved: Deployed,
  others: readonly NamedToken[],
): Promise<Deployment> {
  const reader = membershipReader(rpc, saved.contract);
  const [{ members }, lastId] = [await reader.membership(), await reader.tokenCount()];
  const length = Math.min(Number(lastId), namedTokensMax);
  const ids = Array.from({ length }, (_, index) => lastId - BigInt(index));
  const provider =
    saved.hosting && (await openProvider(saved, { ...options, recorder }, environment));
  const staying = members.filter(
    ({ departing, revoked, tokenId }) =>
      !departing && !revoked && !others.some(({ id }) => id === tokenId),
  );
  return replaceMembers(saved, {
    count: options.members ?? Math.max(staying.length, Object.keys(saved.members).length),
    tokenNames: [...(await readTokenNames(rpc, saved.contract, ids)).values()],
    cvms: (await provider?.listCvms(saved.contract)) ?? [],
  });
}
