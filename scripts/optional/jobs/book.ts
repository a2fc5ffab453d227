/** Calls the contract that holds the rewards. */
import * as AbiEvent from "ox/AbiEvent";
import * as AbiFunction from "ox/AbiFunction";
import type { Endpoint } from "../../../node/src/chain/endpoints/rpc.ts";
import { type Proof, proofSchema } from "../../../node/src/runtime/proofs/proof.ts";
import { createViemActions } from "../../lib/viem.ts";
import { jobBookAbi } from "../contracts/jobBook.abi.ts";
import { readVersion } from "../contracts/version.ts";
import type { Account } from "./account.ts";

type HexText = `0x${string}`;
const createJob = AbiFunction.fromAbi(jobBookAbi, "createJob");
const createJobWithFeeLimit = AbiFunction.fromAbi(jobBookAbi, "createJobWithFeeLimit");
const expireJob = AbiFunction.fromAbi(jobBookAbi, "expire");
const cancelJob = AbiFunction.fromAbi(jobBookAbi, "cancelJob");
const settleJob = AbiFunction.fromAbi(jobBookAbi, "settle");
const jobCreatedEvent = AbiEvent.fromAbi(jobBookAbi, "JobCreated");
const zeroAddress = `0x${"0".repeat(40)}` as const;
/** Pays an account what it may claim, even if another account calls this. */
const claimFor = AbiFunction.from("function claim(address token, address account)");

/** In the form that `PUT /api/v1/events/sources/jobbook` accepts. */
export const bookEvents = jobBookAbi.filter(({ type }) => type === "event");

export type Funding = {
  /** In wei of the chain's own coin. */
  readonly reward: bigint;
  /** Seconds since the Unix epoch. */
  readonly deadline: number;
  readonly reviewSeconds: number;
  /** The hash of the description as JSON with sorted keys. */
  readonly descriptionHash: HexText;
  readonly inputCid: string;
};

/**
 * @param feeMax in hundredths of a percent, from `readFeeLimit`; null accepts any fee
 * @returns the job's id in the cluster, such as `c5` for the contract's fifth job
 */
export async function fundJob(
  account: Account,
  book: string,
  funding: Funding,
  feeMax: number | null = null,
): Promise<string> {
  const spec = {
    token: zeroAddress,
    provider: zeroAddress,
    minReputation: 0,
    ...funding,
    deadline: BigInt(funding.deadline),
  };
  const data =
    feeMax === null
      ? AbiFunction.encodeData(createJob, [spec])
      : AbiFunction.encodeData(createJobWithFeeLimit, [spec, feeMax]);
  const { logs } = await account.send("fund the job", { to: book, data, value: funding.reward });
  const log = logs.find(({ topics }) => topics[0] === AbiEvent.getSelector(jobCreatedEvent));
  if (log?.topics[1] === undefined)
    throw new Error(`${book} emitted no JobCreated event: is it a job book?`);
  return `c${BigInt(log.topics[1])}`;
}

/**
 * @returns the current fee, for `fundJob`; null for a contract of an earlier release, which does not accept a fee limit
 */
export async function readFeeLimit(rpc: Endpoint, book: string): Promise<number | null> {
  if (!(await hasVersion(rpc, book))) return null;
  const [fee] = await createViemActions(rpc).readContract({ ...bookAt(book), functionName: "fee" });
  return fee;
}

/** Contracts of earlier releases have no version. They do not accept a fee limit, and cannot split a reward. */
export async function hasVersion(rpc: Endpoint, book: string): Promise<boolean> {
  return (await readVersion(rpc, book, "JobBook")) > 1;
}

/** @returns the fee in percent that this job pays if its reward is earned, as it was when the job was funded */
export async function readJobFee(rpc: Endpoint, book: string, id: string): Promise<number> {
  const args = [BigInt(id.slice(1))] as const;
  const job = await createViemActions(rpc).readContract({
    ...bookAt(book),
    functionName: "jobOf",
    args,
  });
  return job.feeBasisPoints / 100;
}

/**
 * Emits an event that asks the cluster to cancel the job. The reward stays in the contract until the job is settled.
 */
export async function cancel(account: Account, book: string, id: string): Promise<void> {
  const data = AbiFunction.encodeData(cancelJob, [BigInt(id.slice(1))]);
  await account.send("cancel the job", { to: book, data });
}

/** Refunds the creator, once the contract has waited long enough for a proof. */
export async function expire(account: Account, book: string, id: string): Promise<void> {
  const data = AbiFunction.encodeData(expireJob, [BigInt(id.slice(1))]);
  await account.send("refund the job", { to: book, data });
}

/** @param worker null: the creator gets the reward back */
export async function settle(
  account: Account,
  book: string,
  {
    id,
    worker,
    proof,
  }: { readonly id: string; readonly worker: string | null; readonly proof: string },
): Promise<void> {
  const { held, checkpoint, ...proven }: Proof = proofSchema.parse(JSON.parse(proof));
  if (held === null) throw new Error(`${id} is not decided yet: it has no settlement record`);
  const { value, lease, ...rest } = held;
  const data = AbiFunction.encodeData(settleJob, [
    BigInt(id.slice(1)),
    (worker ?? zeroAddress) as HexText,
    {
      ...rest,
      lease: BigInt(lease),
      value: `0x${Buffer.from(value.base64, "base64").toString("hex")}`,
    },
    { revision: proven.revision, compacted: proven.compacted, siblings: proven.path },
    { ...checkpoint, index: BigInt(checkpoint.index) },
    proven.signatures.reduce((bits, { slot }) => bits | (1n << BigInt(slot)), 0n),
    `0x${proven.signatures.map(({ signature }) => signature.slice(2)).join("")}`,
  ]);
  await account.send("settle the job", { to: book, data });
}

/**
 * Pays out everything that an account may claim. The money goes only to that account, whoever sends the transaction.
 *
 * @param token null for the chain's native coin
 */
export async function claim(
  account: Account,
  book: string,
  { recipient, token }: { readonly recipient: string; readonly token: string | null },
): Promise<void> {
  const data = AbiFunction.encodeData(claimFor, [
    (token ?? zeroAddress) as HexText,
    recipient as HexText,
  ]);
  await account.send("claim the reward", { to: book, data });
}

/**
 * The amount that `claim` would pay. Contracts of earlier releases pay only through `claim`, while later ones transfer
 * native coins at settlement.
 */
export async function readCredit(
  rpc: Endpoint,
  book: string,
  { recipient, token }: { readonly recipient: string; readonly token: string | null },
): Promise<bigint> {
  const args = [(token ?? zeroAddress) as HexText, recipient as HexText] as const;
  return await createViemActions(rpc).readContract({
    ...bookAt(book),
    functionName: "creditOf",
    args,
  });
}

function bookAt(address: string) {
  return { address: address as HexText, abi: jobBookAbi };
}
