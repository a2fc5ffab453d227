/** Reads the signer's tokens, and frees one of them. Both `join` and `leave` use this. */
import { existsSync } from "node:fs";
import { join, resolve, sep } from "node:path";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { membershipReader, type Token } from "../../contracts/membership.ts";
import { createOthersObserver } from "../../deploy/cvms/otherMembers.ts";
import { waitUntilSolved } from "../../deploy/cvms/wait.ts";
import { withFolderLock } from "../../deploy/folderLock.ts";
import { isOwnerAccount, noEntries } from "../../deploy/holderAccounts.ts";
import { lossSteps } from "../../deploy/plan/tokens.ts";
import { readPrices } from "../../deploy/transactions/gas.ts";
import { sendSteps } from "../../deploy/transactions/sendSteps.ts";
import { openSigner, type SignerOptions } from "../../deploy/transactions/signer.ts";
import { type Address, fileNames, readDeployment } from "../../deploymentState/deployment.ts";
import { readMembership } from "../../deploymentState/membership.ts";
import { isHttpUrl } from "../../lib/arguments.ts";
import { UsageError } from "../../lib/command.ts";
import { readTokenNames } from "../../lib/memberNames.ts";
import { createRetryingEndpoint } from "../../lib/patientEndpoint.ts";
import { printError, printLine } from "../../lib/terminal.ts";
import { createViemActions } from "../../lib/viem.ts";
import { readMemberRecord, recordName } from "./memberFolder.ts";

export type HolderOptions = Omit<SignerOptions, "calldata"> & {
  /** The owner's folder, which is only read. */
  readonly dir: string;
  readonly memberDir: string;
  readonly rpc?: string;
  /** A token's name or id. */
  readonly token?: string;
  readonly yes: boolean;
  readonly dryRun: boolean;
};

export type Holding = Awaited<ReturnType<typeof openHolding>>;
export type HeldToken = Token & { readonly name: string };

const callTimeoutMs = 30_000;

export function withHolding<Value>(
  options: HolderOptions,
  work: (holding: Holding) => Promise<Value>,
): Promise<Value> {
  const { dir, memberDir, dryRun } = options;
  const [owners, own] = [join(resolve(dir), sep), join(resolve(memberDir), sep)];
  // A folder around the owner's is a clone, whose .gitignore would be overwritten.
  const isNested = own.startsWith(owners) || owners.startsWith(own);
  if (isNested || existsSync(join(memberDir, fileNames.deployment)))
    throw new UsageError(
      `--member-dir ${memberDir} is an owner's folder, or is inside or around one: expected a separate one`,
    );
  const run = async () => work(await openHolding(options));
  return withFolderLock({ dir: memberDir, dryRun }, run, recordName);
}

async function openHolding(options: HolderOptions) {
  const { dir, memberDir, rpc: rpcUrl } = options;
  if (rpcUrl === undefined || !isHttpUrl(rpcUrl))
    throw new UsageError(
      "expected --rpc, or ETH_RPC_URL in the environment, with the chain's RPC URL",
    );
  const published = await readDeployment(dir);
  if (published?.contract == null)
    throw new UsageError(
      `${dir} has no deployed cluster: expected --dir with the folder that the owner has committed`,
    );
  const { contract, chainId } = published;
  const rpc = createRetryingEndpoint(rpcUrl, callTimeoutMs);
  if ((await createViemActions(rpc).getChainId()) !== chainId)
    throw new UsageError(`--rpc is an endpoint of another chain: expected chain ${chainId}`);
  const prices = await readPrices(rpc);
  const price = 2n * prices.gasPrice;
  const signer = await openSigner({ ...options, calldata: false }, { rpc, priceMax: price });
  if (signer === null)
    throw new UsageError("expected the token's holder as the signer, such as --account NAME");
  const chain = { rpc, contract, signer, deployment: { ...published, contract } };
  const reader = membershipReader(rpc, contract);
  const membership = await readMembership(rpc, contract, { ...noEntries, wallets: [] });
  // A recovery makes all earlier tokens void.
  const all: Token[] = [];
  for (
    let id = BigInt(membership.recovery?.lastTokenId ?? 0) + 1n;
    id <= membership.tokenCount;
    id += 1n
  )
    all.push(await reader.token(id));
  const held = all.filter(({ holder }) => holder === signer.address);
  const names = await readTokenNames(
    rpc,
    contract,
    held.map(({ id }) => id),
  );
  // The owner chooses the names, and they become names of files.
  const named = held.map((token) => {
    const name = names.get(token.id) ?? "";
    return { ...token, name: /^[a-z][a-z0-9-]{0,31}$/.test(name) ? name : `token-${token.id}` };
  });
  if (await isOwnerAccount(rpc, chain.deployment, signer.address))
    throw new UsageError(
      `${signer.address} is the owner's account, whose members \`deploy\` runs: expected an invited holder's`,
    );
  return {
    ...chain,
    rpcUrl,
    prices,
    price,
    membership,
    liveIds: all.filter(({ revoked }) => !revoked).map(({ id }) => `${id}`),
    tokens: chooseTokens(named, signer.address, options),
    record: readMemberRecord(memberDir, contract),
    observe: createOthersObserver(rpc, contract),
  };
}

function chooseTokens(
  held: readonly HeldToken[],
  holder: Address,
  { token }: HolderOptions,
): readonly HeldToken[] {
  const chosen = held.filter(({ id, name }) => [undefined, name, `${id}`].includes(token));
  const live = chosen.filter(({ revoked }) => !revoked);
  if (live.length > 0) return live;
  const invite = `the owner gives one with \`deploy --invite "NAME=${holder},DEVICE"\`, which may wait for a timelock`;
  if (chosen.length > 0)
    throw new Error(
      `the owner has revoked ${listNames(chosen)}: delete its CVM. For a new token, ${invite}`,
    );
  if (held.length > 0) throw new UsageError(`--token ${token}: expected one of ${listNames(held)}`);
  throw new Error(`${holder} holds no valid token of this cluster: ${invite}`);
}

export function listNames(named: readonly { readonly name: string }[]): string {
  return named.map(({ name }) => name).join(", ");
}

/** The holder's present calls that take the token from this wallet. The last is possible only after its removal. */
async function planRelease({ rpc, contract, deployment }: Holding, wallet: Address) {
  const membership = await readMembership(rpc, contract, { ...noEntries, wallets: [wallet] });
  return lossSteps({ ...deployment, lost: [wallet] }, membership);
}

/** Afterwards the token is idle, and its former node cannot register with it. */
export async function releaseToken(holding: Holding, token: HeldToken): Promise<void> {
  const { rpc, contract, signer } = holding;
  const wallet = token.wallet as Address;
  if (wallet === signer.address) return;
  const send = async () =>
    sendSteps(rpc, await planRelease(holding, wallet), { signer, log: printLine, plan: [] });
  await send();
  await waitUntilSolved("the leader", async () => {
    const { standing } = await membershipReader(rpc, contract).node(wallet);
    return standing === "active" ? `it has not removed ${wallet} yet` : null;
  });
  await send();
}

export async function warnOfApproval(
  { rpc, contract }: Holding,
  { id, name }: HeldToken,
): Promise<void> {
  const read = { address: contract, abi: membershipAbi, functionName: "getApproved" } as const;
  const approved = await createViemActions(rpc).readContract({ ...read, args: [id] });
  if (BigInt(approved) === 0n) return;
  printError(
    `warning: ${approved.toLowerCase()} is approved for ${name}, and can take that token whenever no member uses it. Unless you mean that, approve the zero address for token ${id} first`,
  );
}
