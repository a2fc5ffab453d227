/** The market, the chain and the account that a command works with: the local cluster's, if no other is named. */
import { randomBytes } from "node:crypto";
import { RefusedError } from "../../../node/client/errors.ts";
import { findChain, findMembers } from "../../clusterAccess/find.ts";
import type { ClusterOptions } from "../../clusterAccess/options.ts";
import { loadOrCreateKey } from "../../lib/key.ts";
import { printLine } from "../../lib/terminal.ts";
import { findJobAddresses } from "../contracts/jobBook.ts";
import { readVersion } from "../contracts/version.ts";
import { createAccount, fundOnDevelopmentChain } from "./account.ts";
import { createContentClient } from "./worker/content.ts";
import { type Market, openMarket } from "./worker/market.ts";

/** If none of these options is given, the local cluster is used. */
export type JobsOptions = ClusterOptions & { readonly token?: string };
export type SigningJobsOptions = JobsOptions & { readonly key: string };

const callMsMax = 30_000;

/** Uses a throwaway key, so it neither reads nor creates a key file. */
export async function openReadOnly(options: JobsOptions) {
  return openWith(options, await findMembers(options), `0x${randomBytes(32).toString("hex")}`);
}

/** Makes no call to the chain, so it works while the chain is down. */
async function openWith(options: JobsOptions, members: readonly string[], privateKey: string) {
  const rpc = await findChain(options, callMsMax);
  const market = await openMarket({
    members,
    signer: privateKey,
    token: options.token,
    contract: options.contract ?? null,
  });
  return { market, rpc, content: createContentClient(market) };
}

/** For signed calls to the cluster, which work while the chain is down. */
export async function openToSign(options: SigningJobsOptions) {
  // Find the members first, so that no key is created if no local cluster is running.
  const members = await findMembers(options);
  const privateKey = await loadOrCreateKey(options.key);
  return { ...(await openWith(options, members, privateKey)), privateKey };
}

export async function openJobs(options: SigningJobsOptions) {
  const { market, rpc, content, privateKey } = await openToSign(options);
  const account = createAccount(privateKey, rpc);
  if (await fundOnDevelopmentChain(account, rpc))
    printLine(`funded ${account.address} with 10 test ether (development chain)`);
  const book =
    (await fetchFollowedBook(market)) ?? (await findJobAddresses(rpc, market.contract)).jobBook;
  await readVersion(rpc, book, "JobBook");
  return { market, account, rpc, book, content };
}

/**
 * Returns the address of the job book that the members follow; null if they follow none yet, or do not reveal it to
 * this caller.
 */
async function fetchFollowedBook(market: Market): Promise<string | null> {
  const sourceRequest = { params: { name: "jobbook" } };
  // A caller without permission to read event sources may still read the contract's first job, which names the job
  // book.
  const firstJobRequest = { params: { id: "c1" } };
  const source = await nullIfRefused<{ readonly address: string }>(
    market.call("GET /api/v1/events/sources/:name", sourceRequest),
  );
  if (source !== null) return source.address;
  const job = await nullIfRefused<{ readonly chain: { readonly book: string } | null }>(
    market.call("GET /api/v1/jobs/:id", firstJobRequest),
  );
  return job?.chain?.book ?? null;
}

async function nullIfRefused<Answer>(pending: Promise<Answer>): Promise<Answer | null> {
  return await pending.catch((error: unknown) => {
    if (error instanceof RefusedError) return null;
    throw error;
  });
}
