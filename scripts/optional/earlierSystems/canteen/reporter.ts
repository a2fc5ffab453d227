/** Creates a cluster's `CanteenFront` contract, and publishes a report there whenever the containers change. */
import { setTimeout as pause } from "node:timers/promises";
import { isDeepStrictEqual } from "node:util";
import * as AbiConstructor from "ox/AbiConstructor";
import * as AbiFunction from "ox/AbiFunction";
import * as Address from "ox/Address";
import * as Hex from "ox/Hex";
import { RefusedError } from "../../../../node/client/index.ts";
import { encodeCreation } from "../../../contracts/factory.ts";
import { describeError } from "../../../lib/failure.ts";
import { createViemActions } from "../../../lib/viem.ts";
import { canteenFrontAbi, canteenFrontBytecode } from "../../contracts/canteenFront.ts";
import { openCluster } from "../../deployments/open.ts";
import { createContract } from "../../jobs/create.ts";
import { openJobs, type SigningJobsOptions } from "../../jobs/open.ts";
import type { Market } from "../../jobs/worker/market.ts";
import { listChanges } from "./changes.ts";
import { fetchReport, type Report } from "./report.ts";

/** `interval` is in seconds. */
export type ReporterOptions = SigningJobsOptions & { readonly interval: number };

/** A third of the contract's `REPORT_SECONDS`. */
const renewAfterMs = 300_000;
const publishFunction = AbiFunction.fromAbi(canteenFrontAbi, "publish");
const withdrawFunction = AbiFunction.fromAbi(canteenFrontAbi, "withdraw");

/** Resolves once the first report is on the chain. Later failures are logged, and the next round tries again. */
export async function startReporter(options: ReporterOptions, log: (message: string) => void) {
  const { market, account, rpc } = await openJobs(options);
  const chainId = Number(await rpc.call("eth_chainId", []));
  if (chainId !== market.chainId) {
    throw new Error(`expected --rpc of the cluster's chain ${market.chainId}, got ${chainId}`);
  }
  const cluster = await openCluster(options);
  // Read first, so that no gas is spent if the cluster refuses.
  const firstReport = await fetchReport(cluster, market);
  const creation = frontCreation(market.contract, await fetchBook(market), account.address);
  await createContract({ account, rpc }, "contract for Canteen", creation);

  async function publish(report: Report) {
    // The contract's own copy, so that no event is lost or repeated after a restart or a failed transaction.
    const [images, hosts] = await createViemActions(rpc).readContract({
      address: creation.address,
      abi: canteenFrontAbi,
      functionName: "lastReport",
    });
    const changes = listChanges({ images, hosts }, report);
    const data = AbiFunction.encodeData(publishFunction, [report.images, report.hosts, changes]);
    await account.send("publish the report", { to: creation.address, data });
    return { report, atMs: performance.now() };
  }

  let published: Awaited<ReturnType<typeof publish>> | null = await publish(firstReport);
  async function refresh(): Promise<void> {
    const report = await fetchReport(cluster, market);
    const isFresh = published !== null && performance.now() < published.atMs + renewAfterMs;
    if (isFresh && isDeepStrictEqual(report, published?.report)) return;
    // A transaction may be mined although sending it failed.
    published = null;
    published = await publish(report);
  }

  const stopController = new AbortController();
  const { signal } = stopController;
  async function follow(): Promise<void> {
    while (await pause(options.interval * 1_000, true, { signal }).catch(() => false)) {
      await refresh().catch((error) => log(`the report was not updated: ${describeError(error)}`));
    }
  }
  const following = follow();
  return {
    /** With a checksum, because web3.py accepts no other address. */
    address: Address.checksum(creation.address),
    reporter: account.address,
    async stop(): Promise<void> {
      stopController.abort();
      await following;
      const data = AbiFunction.encodeData(withdrawFunction);
      await account.send("withdraw the report", { to: creation.address, data });
    },
  };
}

/** The same cluster, book and reporter always give the same address. */
function frontCreation(membership: string, book: string, reporter: string) {
  const bytecode = AbiConstructor.encode(AbiConstructor.fromAbi(canteenFrontAbi), {
    bytecode: canteenFrontBytecode,
    args: [membership as Hex.Hex, book as Hex.Hex, reporter as Hex.Hex],
  });
  return encodeCreation(bytecode, Hex.padLeft("0x", 32));
}

/** @returns the deployment book that the cluster follows; the zero address if there is none */
async function fetchBook(market: Market): Promise<string> {
  const params = { name: "deploymentbook" };
  try {
    const route = "GET /api/v1/events/sources/:name";
    return (await market.call<{ readonly address: string }>(route, { params })).address;
  } catch (error) {
    if (error instanceof RefusedError && error.status === 404) return Hex.padLeft("0x", 20);
    throw error;
  }
}
