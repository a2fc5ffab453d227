/**
 * `connect --metrics`: offers each member's metrics at a path of its own, and lists these for Prometheus's HTTP service
 * discovery.
 *
 * Metrics matter most when a member or the cluster is unhealthy. So a member only has to prove that its TLS key belongs
 * to its enclave, and no quorum has to pass. A path never leads to another member.
 */
import { createServer, type IncomingMessage, type Server } from "node:http";
import { isFromForeignPage } from "../../node/src/http/message/pageOrigin.ts";
import { printable } from "../../node/src/runtime/lib/printable.ts";
import { get } from "../clusterAccess/request.ts";
import { PinMismatchError } from "../clusterAccess/tls.ts";
import { describeError } from "../lib/failure.ts";
import { printError } from "../lib/terminal.ts";
import type { MemberVerdict } from "../verify/examine.ts";
import { judge } from "../verify/finding.ts";
import type { VerifyOptions } from "../verify/options.ts";
import { formatRefusal, isAccepted, type Report } from "../verify/report.ts";
import { findEnclavePin } from "../verify/survivors.ts";
import { createChangeLog } from "./changeLog.ts";
import { formatDeadlines } from "./ownResponses.ts";
import { countRecoveries } from "./recoveryGuard.ts";
import { listen } from "./tunnel.ts";
import { chooseReverifyAfterMs, requirePinnedContract, retryMs } from "./verified.ts";
import { addViewDeadline, type ConnectReport, createVerifier } from "./verifier.ts";

type Target = Pick<MemberVerdict, "wallet" | "endpoint" | "pin">;
type Response = { readonly status: number; readonly text: string; readonly type?: string };

/** Shorter than Prometheus's default timeout, so that it gets a response. */
const scrapeTimeoutMs = 8_000;

/** @throws UsageError; Error if the chain cannot be read, or the port is taken */
export async function serveMetrics(port: number, options: VerifyOptions): Promise<Server> {
  const verifier = createVerifier(options);
  const verify = () => verifier({ isSufficient: () => true });
  const first = await verify();
  requirePinnedContract(first);
  if (!isAccepted(first)) printError(formatRefusal(first));
  const logChange = createChangeLog(first);
  let targets = selectTargets(first, []);
  let last = first;
  let waitMs = chooseReverifyAfterMs(first.verdict);
  let timer = setTimeout(reverify, waitMs).unref();
  let isVerifying = false;

  async function reverify(): Promise<void> {
    if (isVerifying || !server.listening) return;
    isVerifying = true;
    clearTimeout(timer);
    waitMs = retryMs;
    try {
      const report = await verify();
      logChange(report);
      targets = selectTargets(report, targets);
      last = report;
      waitMs = chooseReverifyAfterMs(report.verdict);
    } catch (error) {
      last = { ...last, deadlines: addViewDeadline(last) };
      printError(`could not re-verify the members: ${describeError(error)}`);
    }
    isVerifying = false;
    timer = setTimeout(reverify, waitMs).unref();
  }

  /** A member that has stopped may have left the cluster, and must then not cause an alert. */
  function onScrapeFailed(error: unknown): void {
    if (error instanceof PinMismatchError || waitMs > retryMs) void reverify();
  }

  async function respond(request: IncomingMessage): Promise<Response> {
    if (isFromForeignPage(request)) return { status: 403, text: "web pages may not read this\n" };
    const { url = "", headers } = request;
    const [path] = url.split("?");
    if (path === "/readyz") return { status: 200, text: "ok\n" };
    if (path === "/metrics") return formatOwnMetrics(last);
    if (path === "/targets") return listTargets(targets, headers.host ?? "");
    const target = targets.find(({ wallet }) => path === toMetricsPath(wallet));
    if (target !== undefined) return await scrape(target, onScrapeFailed);
    return { status: 404, text: "expected /targets, or one of the paths that it lists\n" };
  }

  const server = createServer(async (request, response) => {
    const { status, text, type = "text/plain; version=0.0.4" } = await respond(request);
    response.writeHead(status, { "content-type": type }).end(text);
  });
  await listen(server, port);
  return server;
}

/** A member keeps its verified key while it cannot be judged. That has no limit, because it is sent no secret. */
function selectTargets({ verdict }: Report, previous: readonly Target[]): readonly Target[] {
  return verdict.members.map((member) => {
    const { wallet, endpoint, findings } = member;
    const known = previous.find((target) => target.wallet === wallet)?.pin ?? null;
    return {
      wallet,
      endpoint,
      pin: findEnclavePin(member) ?? (judge(findings) === "unjudged" ? known : null),
    };
  });
}

/** @param address this server's host and port, as Prometheus has reached it */
function listTargets(targets: readonly Target[], address: string): Response {
  const groups = targets.map(({ wallet, endpoint }) => ({
    targets: [address],
    labels: {
      __metrics_path__: toMetricsPath(wallet),
      instance: URL.parse(endpoint)?.host ?? wallet,
      // Hosts choose the endpoints, so two members may have the same.
      wallet,
    },
  }));
  return { status: 200, text: JSON.stringify(groups), type: "application/json" };
}

/** This comes from the chain, so it is there while no member is. */
function formatOwnMetrics({ verdict, deadlines }: ConnectReport): Response {
  const recoveryCount = countRecoveries(verdict.cluster);
  const name = "dstack_cluster_connect_recoveries";
  const help = "How often the contract's owner has rolled the cluster back.";
  const text = `# HELP ${name} ${help}\n# TYPE ${name} gauge\n${name} ${recoveryCount}\n`;
  return { status: 200, text: text + formatDeadlines(deadlines) };
}

function toMetricsPath(wallet: string): string {
  return `/members/${wallet}/metrics`;
}

async function scrape(
  { endpoint, pin }: Target,
  onFailure: (error: unknown) => void,
): Promise<Response> {
  const fail = (reason: string) => ({
    status: 502,
    text: `${printable(`${endpoint}: ${reason}`)}\n`,
  });
  if (pin === null) return fail("it has not passed verification with an attested TLS key");
  try {
    const { status, text } = await get(new URL("/metrics", endpoint), scrapeTimeoutMs, { pin });
    return status === 200 ? { status, text } : fail(`status ${status}`);
  } catch (error) {
    onFailure(error);
    return fail(describeError(error));
  }
}
