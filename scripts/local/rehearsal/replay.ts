/**
 * Answers the requests of `deploy --phala` with the replies in a report, and sends nothing anywhere.
 *
 * A rehearsal has another chain, KMS, contract and file than the recorded run. So what was right for that run is
 * translated into what is right for this one. What was wrong stays as it was, and fails in the same way.
 */
import { isDeepStrictEqual } from "node:util";
import { verifyEnvEncryptPublicKeyLegacy } from "@phala/dstack-sdk/verify-env-encrypt-public-key";
import { nameCvm, toLowerHex } from "../../deploy/cvms/provider.ts";
import type { ProvisionOptions } from "../../deploy/options.ts";
import { parseIfJson } from "../../deploy/report/exchanges.ts";
import { type Exchange, type RecordedPlan, readDeployRun } from "../../deploy/report/format.ts";
import type { Recorder } from "../../deploy/report/recorder.ts";
import { explainOffer } from "../../deploy/report/writeReport.ts";
import type { Bytes32 } from "../../deploymentState/deployment.ts";
import { rootKeyToAddress } from "../../deploymentState/kms.ts";
import { UsageError } from "../../lib/command.ts";
import { computeComposeHash } from "../../release/composeHash.ts";
import { toProviderFile } from "../../release/providerFile.ts";
import { signEnvironmentKey } from "./environmentKey.ts";

export type Replay = {
  readonly recordedError: string;
  /** The choices of the recorded run on which its requests depend. A report may come from anyone, so there are no others. */
  readonly options: Pick<
    ProvisionOptions,
    "dryRun" | "members" | "shareMachines" | "osImage" | "values"
  >;
  /** @returns a promise that rejects once the run asks for more than the report has */
  start(recorder: Recorder, gatewayPort: number): Promise<never>;
};

type LivePlan = NonNullable<Recorder["plan"]>;

/** A long wait is shortened to this many polls. It is more than the attempts at one request. */
const repetitionsMax = 10;
/** This many polls outlast the wait for a CVM that was started, and stays stopped. */
const lastRepetitions = 35;

/** @throws UsageError */
export function openReplay(path: string): Replay {
  const run = readDeployRun(path);
  if (run?.options.phala !== true || run.plan === null || run.requests.length === 0)
    throw new UsageError(
      `${path} has no requests to replay: expected the report of a \`deploy --phala\` that reached Phala Cloud`,
    );
  const { plan, options, requests, errors } = run;
  // This release may accept a file that the recording one has refused.
  for (const hash of Object.keys(plan.offers) as Bytes32[])
    plan.offers[hash] ??= explainOffer(plan.sentFile ?? "{}", hash);
  return {
    recordedError: errors[0]?.message ?? "",
    options: {
      dryRun: options.dryRun === true,
      shareMachines: options.shareMachines === true,
      members: plan.memberCount,
      osImage: plan.osImages,
      values: plan.memoryLimit === undefined ? {} : { NODE_MEMORY_LIMIT: plan.memoryLimit },
    },
    start(recorder, gatewayPort) {
      const queues = queueReplies(requests);
      return new Promise((_, end) => {
        recorder.replay = async (url, { method = "GET", body } = {}) => {
          const { pathname, search } = new URL(String(url));
          const request = {
            method,
            path: `${pathname}${search}`,
            body: JSON.parse(String(body ?? null)),
          };
          const exchange = queues.get(identify(request))?.shift();
          if (exchange !== undefined && recorder.plan !== null)
            return respond(exchange, plan, recorder.plan, gatewayPort);
          // A report that was saved up to 0.6.0 lacks the request for this key.
          const [, appId] = /\/pubkey\/(\w+)$/.exec(pathname) ?? [];
          if (appId !== undefined && !queues.has(identify(request)))
            return Response.json(signEnvironmentKey(appId));
          // One that was saved up to 0.7.0 lacks the list of KMS contracts.
          if (pathname.endsWith("/kms") && !queues.has(identify(request))) {
            const { chainId: chain_id, kms: contract_address } = recorder.plan ?? {};
            return Response.json({ items: [{ slug: "recorded", chain_id, contract_address }] });
          }
          const detail = `the replay ends here: the report has no further reply to ${method} ${pathname}`;
          end(new Error(detail));
          return Response.json({ detail }, { status: 410 });
        };
      });
    },
  };
}

function queueReplies(exchanges: readonly Exchange[]): ReadonlyMap<string, Exchange[]> {
  const groups = Map.groupBy(exchanges, identify);
  for (const [key, group] of groups) {
    // This run may poll more often, so the last reply lasts longer.
    const repeat = (exchange: Exchange) =>
      Array<Exchange>(
        Math.min(exchange.count, repetitionsMax) +
          (exchange === group.at(-1) ? lastRepetitions : 0),
      ).fill(exchange);
    groups.set(key, group.flatMap(repeat));
  }
  return groups;
}

/** A token tells the request that creates a CVM from the one that prepares it. */
function identify({ method, path, body }: Pick<Exchange, "method" | "path" | "body">): string {
  const [route = "", query] = path.replace(/^.*?\/api\/v\d+/, "").split("?");
  const { node, token, vm_uuids } = Object(body);
  const general = route.replace(/\b[0-9a-f]{40}\b/g, "APP").replace(/^\/kms\/[^/]+/, "/kms");
  return JSON.stringify([
    method,
    general,
    new URLSearchParams(query).get("page"),
    node,
    vm_uuids,
    token !== undefined,
  ]);
}

function respond(
  { status, reply, requestId }: Exchange,
  recorded: RecordedPlan,
  live: LivePlan,
  gatewayPort: number,
): Response {
  if (status === null) throw new Error(String(reply));
  const pairs = listTranslations(recorded, live);
  function translate(name: string, value: unknown): unknown {
    if (Object(value).docker_compose_file !== undefined)
      return translateFile(Object(value), recorded, live);
    if (name === "chain_id" && value === recorded.chainId) return live.chainId;
    if (typeof value !== "string" || value === "") return value;
    // Otherwise the run would call the real members.
    if (/domain/.test(name)) return `replay.localhost:${gatewayPort}`;
    if (name === "serial") return value.replace(/^http:/, "https:");
    return pairs.reduce((text, [from, to]) => text.replace(new RegExp(from, "gi"), to), value);
  }
  // JSON that is given as a text must not escape the translation.
  const value =
    typeof reply === "string" ? parseIfJson(reply.trim()) : signAgain(reply, recorded, live);
  const text = typeof value === "string" ? String(reply) : JSON.stringify(value, translate);
  return new Response(text || null, {
    status,
    headers: requestId === null ? {} : { "x-request-id": requestId },
  });
}

/** Fields that the provider has left as they were sent get the values that this run has sent. */
function translateFile(measured: object, recorded: RecordedPlan, live: LivePlan): object {
  const [before, now] = [recorded, live].map(({ sentFile = "" }) => Object(parseIfJson(sentFile)));
  return Object.fromEntries(
    Object.entries(measured).map(([name, value]) => [
      name,
      isDeepStrictEqual(value, before[name]) ? now[name] : value,
    ]),
  );
}

/** Hex is listed without 0x. */
function listTranslations(
  recorded: RecordedPlan,
  live: LivePlan,
): readonly (readonly [string, string])[] {
  const { contract, sentFile } = live;
  const pairs: [string, string][] = [[recorded.kms.slice(2), live.kms.slice(2)]];
  if (recorded.contract !== null && contract !== null) {
    pairs.push([recorded.contract.slice(2), contract.slice(2)]);
    pairs.push([nameCvm(recorded.contract, ""), nameCvm(contract, "")]);
  }
  for (const [hash, form] of Object.entries(recorded.offers)) {
    if (form === null || sentFile === undefined) continue;
    const file = form === "unchanged" ? sentFile : toProviderFile(sentFile, form);
    pairs.push([hash.slice(2), computeComposeHash(Buffer.from(file))]);
  }
  return pairs;
}

/** Replaces a key for the environment that the real KMS has signed by one of the simulated KMS. */
function signAgain(reply: unknown, { contract, kmsRoot }: RecordedPlan, live: LivePlan): unknown {
  const { public_key: key, signature } = Object(reply);
  if (
    typeof key !== "string" ||
    typeof signature !== "string" ||
    contract === null ||
    live.contract === null
  )
    return reply;
  const toBytes = (hex: string) => Buffer.from(toLowerHex(hex).slice(2), "hex");
  const signer = verifyEnvEncryptPublicKeyLegacy(toBytes(key), toBytes(signature), contract);
  const isValid = signer !== null && rootKeyToAddress(toLowerHex(signer)) === kmsRoot;
  return isValid ? signEnvironmentKey(live.contract.slice(2)) : reply;
}
