/** `adapter`: serves an unmodified legacy client, and signs with its owner's key. */
import { createHash } from "node:crypto";
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { findMembers } from "../../../clusterAccess/find.ts";
import { host } from "../../../clusterAccess/ports.ts";
import { listen } from "../../../connect/tunnel.ts";
import { exitCodes, type Result } from "../../../lib/command.ts";
import { loadOrCreateKey } from "../../../lib/key.ts";
import { stopRequested } from "../../../lib/stopRequested.ts";
import { printLine } from "../../../lib/terminal.ts";
import { openJobs } from "../../jobs/open.ts";
import { settleEarnings } from "../../jobs/worker/earnings.ts";
import { withBudget } from "./budget.ts";
import { type AdapterOptions, command } from "./cli.ts";
import { createFogExtension } from "./fog/extension.ts";
import { createJoiner } from "./fog/joiner.ts";
import { createLeaseRenewer } from "./leases.ts";
import { findDefaultFolder, openPaymentRecords } from "./paymentRecords.ts";
import { createPayments } from "./payments.ts";
import { createPosts, finishInterruptedPosts, reportHalfPostedJobs } from "./posts.ts";
import { createServer } from "./server.ts";
import { createRecordingAccount } from "./transactions.ts";
import { createVeriframeExtension } from "./veriframe/extension.ts";
import { createWriteHandlers } from "./writes.ts";

export async function main(args: readonly string[]): Promise<Result> {
  const options = command().parse(args, { from: "user" }).opts<AdapterOptions>();
  const { close, ...document } = await openAdapter(options, printLine);
  const text = `${document.url} signs as ${document.address}. Press Ctrl-C to stop.`;
  return { exitCode: exitCodes.success, document, text, ongoingWork: stopRequested().then(close) };
}

export async function openAdapter(options: AdapterOptions, log: (sentence: string) => void) {
  const jobContext = await openJobs(options);
  const { market, rpc } = jobContext;
  const privateKey = await loadOrCreateKey(options.key);
  const [spendingAbort, serverAbort] = [new AbortController(), new AbortController()];
  const account = withBudget(
    createRecordingAccount(privateKey, rpc),
    options.budget ?? 0n,
    spendingAbort.signal,
  );
  const budgetedContext = { ...jobContext, account };
  const recordsFolder = `${market.chainId}-${market.contract}-${market.address}`.toLowerCase();
  const records = await openPaymentRecords(
    options.payments === undefined
      ? await findDefaultFolder(options.key, recordsFolder)
      : join(options.payments, recordsFolder),
  );
  const payments = createPayments({ account, rpc, records, log });
  const posts = createPosts({ jobContext: budgetedContext, payments, records, log });
  const leases = createLeaseRenewer(market, log, serverAbort.signal);
  const adapter = {
    jobContext: budgetedContext,
    options,
    program: options,
    leases,
    payments,
    posts,
    log,
  };
  const members = await findMembers(options);
  const tokenSecret = createHash("sha256").update(`adapter tokens ${privateKey}`).digest("hex");
  const serverOptions = {
    ...options,
    members,
    address: market.address,
    writes: createWriteHandlers(adapter),
    extensions: [
      createFogExtension(adapter, options.mayJoin ? createJoiner(adapter) : null),
      createVeriframeExtension(adapter, tokenSecret),
    ],
    onPoll: leases.sendWorkerHeartbeat,
    stopSignal: serverAbort.signal,
  };
  await finishInterruptedPosts({ jobContext, records, log });
  await reportHalfPostedJobs(market, log);
  try {
    for (const port of new Set([options.port, options.ipfsPort ?? options.port]))
      await listen(createServer(serverOptions), port);
  } catch (error) {
    serverAbort.abort();
    throw error;
  }
  const settling = settleEarnings({ ...budgetedContext, log }, serverAbort.signal);
  return {
    url: `http://${host}:${options.port}`,
    address: market.address,
    async close(): Promise<void> {
      spendingAbort.abort();
      await payments.finish();
      // Let the responses to the finished payments go out before the connections are closed.
      await nextTurn();
      serverAbort.abort();
      await settling;
    },
  };
}
