/** The market, the chain and the account that a command works with: the local cluster's, if no other is named. */
import { randomBytes } from "node:crypto";
import { RefusedError } from "../../../node/client/errors.ts";
import { findJobAddresses } from "../../contracts/jobBook.ts";
import { readVersion } from "../../contracts/version.ts";
import { loadOrCreateKey } from "../../lib/key.ts";
import { printLine } from "../../lib/terminal.ts";
import { findChain, findMembers } from "../../target/find.ts";
import type { ClusterOptions } from "../../target/options.ts";
import { createContentClient } from "../worker/content.ts";
import { type Market, openMarket } from "../worker/market.ts";
import { createAccount, fundOnDevelopmentChain } from "./account.ts";

/** Without any of these, the local cluster is meant. */
export type JobsOptions = ClusterOptions & { readonly token?: string };
export type SigningJobsOptions = JobsOptions & { readonly key: string };

const callMsMax = 30_000;

/** Signs nothing that counts, so it neither reads nor makes a key file. */
export async function openReadOnly(place: JobsOptions) {
  return openWith(place, await findMembers(place), `0x${randomBytes(32).toString("hex")}`);
}

/** Asks the chain nothing, so it works while that is down. */
async function openWith(where: JobsOptions, members: readonly string[], privateKey: string) {
  const rpc = await findChain(where, callMsMax);
  const market = await openMarket({
    members,
    signer: privateKey,
    token: where.token,
    contract: where.contract ?? null,
  });
  return { market, rpc, content: createContentClient(market) };
}

/** For signed calls to the cluster, which work while the chain is down. */
export async function openToSign(where: SigningJobsOptions) {
  // No key is made if no local cluster runs.
  const members = await findMembers(where);
  const privateKey = await loadOrCreateKey(where.key);
  return { ...(await openWith(where, members, privateKey)), privateKey };
}

export async function openJobs(where: SigningJobsOptions) {
  const { market, rpc, content, privateKey } = await openToSign(where);
  const account = createAccount(privateKey, rpc);
  if (await fundOnDevelopmentChain(account, rpc))
    printLine(`a development chain: ${account.address} got 10 ether`);
  const book =
    (await bookFollowedBy(market)) ?? (await findJobAddresses(rpc, market.contract)).jobBook;
  await readVersion(rpc, book, "JobBook");
  return { market, account, rpc, book, content };
}

/** The contract that holds the rewards of jobs; null: members follow none yet, or do not tell this caller. */
async function bookFollowedBy(market: Market): Promise<string | null> {
  const followed = { params: { name: "jobbook" } };
  // A caller that may not ask for sources may still see the contract's first job.
  const first = { params: { id: "c1" } };
  const source = await answerOf<{ readonly address: string }>(
    market.ask("GET /api/v1/events/sources/:name", followed),
  );
  if (source !== null) return source.address;
  const job = await answerOf<{ readonly chain: { readonly book: string } | null }>(
    market.ask("GET /api/v1/jobs/:id", first),
  );
  return job?.chain?.book ?? null;
}

async function answerOf<Answer>(pending: Promise<Answer>): Promise<Answer | null> {
  return await pending.catch((error: unknown) => {
    if (error instanceof RefusedError) return null;
    throw error;
  });
}
