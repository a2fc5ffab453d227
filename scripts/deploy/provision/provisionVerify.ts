/** The last phase of a run with a provider: verifies the cluster, and says how to use it. */

import { fileNames, memberName } from "../../deploymentState/deployment.ts";
import { exitCodes, type Result } from "../../lib/command.ts";
import { printError, printLine, printPhase } from "../../lib/terminal.ts";
import { formatPublicRoutes } from "../../verify/audit/settings.ts";
import { auditCluster } from "../../verify/auditCluster.ts";
import type { VerifyOptions } from "../../verify/options.ts";
import {
  formatReport,
  isGenuine,
  listFatalWarnings,
  memberName as nameInReport,
  type Report,
  reportToJson,
} from "../../verify/report.ts";
import { localVerifyOptions } from "../../verify/verifyOptions.ts";
import { union } from "../chooseDeployment.ts";
import { readSecret } from "../cvms/defaults.ts";
import { firstKey, writeFirstKey } from "../cvms/firstKey.ts";
import { writePage } from "../page.ts";
import { listLaterSteps } from "../plan/chainPlan.ts";
import {
  formatCurlCommands,
  formatUrlTrial,
  listPublicRoutes,
  listPublicUrls,
  tryPublicUrl,
  type UrlTrial,
} from "../publicUrls.ts";
import { finishRecovery } from "../recovery/recoveryFolder.ts";
import { formatBehind, type Holders } from "./provisionHolders.ts";
import type { ProvisionPlan } from "./provisionPlan.ts";
import { type Progress, saveHosting } from "./provisionProgress.ts";
import { formatClosing, provisionPlanToJson } from "./provisionReport.ts";

const verifyTimeoutMs = 60_000;

export async function verifyCluster(progress: Progress, holders: Holders): Promise<Result> {
  const { plan } = progress;
  const { rollout, deployment } = plan;
  const { recovery, options } = plan.run;
  const { dir, record } = options;
  const { hosting } = progress.choices;
  printPhase("Verification");
  const own = chooseVerifyOptions(plan);
  const allowed = progress.chain.allowed.composeHashes.map((hash) => hash.slice(2));
  const lenient = { ...own, quorum: true, composeHash: union(own.composeHash, allowed) };
  const hasOthers = holders.count > 0 || (await rollout.fetchOthers()).length > 0;
  const report = await auditCluster(hasOthers ? lenient : own, {
    record,
    kms: deployment.kms,
    osImage: [...deployment.osImages, ...(deployment.formerOsImages ?? [])],
  });
  printLine(formatReport(report));
  const verified = {
    ...provisionPlanToJson({ ...plan, holders }),
    cvms: hosting.members,
    later: listLaterSteps(progress.chain),
    verification: reportToJson(report),
  };
  if (!isGenuine(report) || (hasOthers && !checkEachMember(progress, report, own)))
    return {
      exitCode: exitCodes.failure,
      document: { ...verified, error: "the cluster fails verification: do not use it" },
    };
  const password = readSecret(dir, fileNames.rootPassword);
  const isUnsafe = listFatalWarnings(report).length > 0;
  if (!isUnsafe && !hosting.hasServed && recovery === undefined)
    printLine(`\n${await tryFirstKey(plan, report, password)}`);
  await saveHosting(progress, { hasServed: true });
  const unused = (await rollout.provider.listCvms(rollout.contract)).filter(({ id }) =>
    rollout.members.every((name) => hosting.members[name]?.cvm !== id),
  );
  await finishRecovery(dir);
  // This run may be one step of the repair, so it has recorded its progress, and names the next steps.
  if (isUnsafe)
    return {
      exitCode: exitCodes.failure,
      document: { ...verified, error: "the cluster is unsafe: fix the errors before you use it" },
      text: [
        "",
        "This run's changes are made, but the cluster is unsafe. Fix the errors above.",
        ...progress.chain.later,
      ].join("\n"),
    };
  const publicUrls = await tryPublicUrls(progress, report);
  const url = publicUrls.find(({ responseCount }) => responseCount > 0)?.url;
  const curls = url === undefined ? [] : formatCurlCommands(deployment, url);
  const closing = [
    formatClosing(plan, unused, password !== null),
    ...(curls.length === 0 ? [] : ["From any machine:", ...curls]),
    ...(await writePage(dir, deployment)),
    ...formatBehind(plan.run, holders),
  ];
  return {
    exitCode: exitCodes.success,
    document: { ...verified, publicUrls },
    text: ["", ...closing, ...progress.chain.later].join("\n"),
  };
}

/** The folder's members must pass with this run's file. Nothing here can repair another holder's, so that gets a warning. */
function checkEachMember(
  { chain }: Progress,
  report: Report,
  { composeHash }: VerifyOptions,
): boolean {
  const faults = report.verdict.members.flatMap(({ wallet, passes, findings }) => {
    const name = memberName(chain.deployment.members, wallet);
    const hash = findings.find(({ check }) => check === "compose hash")?.actual ?? "";
    if (passes && (name === null || composeHash.includes(hash))) return [];
    if (name !== null) return `error: ${name} does not pass with this run's compose hash`;
    printError(
      `warning: ${nameInReport(wallet, report)} fails verification: its holder must repair it with \`dstack-cluster join\``,
    );
    return [];
  });
  for (const fault of faults) printError(fault);
  return faults.length === 0;
}

/** A URL that fails does not fail the run: the cluster serves, and another run would change nothing. */
async function tryPublicUrls(
  { plan, chain }: Progress,
  { verdict }: Report,
): Promise<readonly UrlTrial[]> {
  const { deployment, run } = plan;
  const gateways = verdict.members.flatMap(
    ({ endpoint }) => /^https:\/\/\w+-8080s\.([\w.:-]+)/.exec(endpoint)?.[1] ?? [],
  );
  const { CURL_CA_BUNDLE: caFile } = run.environment;
  const trials = await Promise.all(
    listPublicUrls(deployment, gateways).map((url) =>
      tryPublicUrl(url, chain.deployment.members, caFile),
    ),
  );
  if (trials.length === 0) return trials;
  const where = trials.length === 1 ? "this URL" : "these URLs, one for each gateway";
  printLine(
    `\nAnyone can call ${formatPublicRoutes(listPublicRoutes(deployment))} under ${where}:`,
  );
  for (const trial of trials) printLine(formatUrlTrial(trial));
  return trials;
}

export function chooseVerifyOptions({
  run,
  deployment,
  rollout,
  retired,
}: ProvisionPlan): VerifyOptions {
  const { rpc, root } = run.options;
  const hashes = new Set([rollout.composeHash, ...retired.map(({ cvm }) => cvm.composeHash)]);
  const { root: _, ...defaults } = localVerifyOptions();
  return {
    ...defaults,
    ...(root === undefined ? {} : { root }),
    target: deployment.contract,
    rpc: [rpc],
    composeHash: [...hashes].map((hash) => hash.slice(2)),
    timeoutMs: verifyTimeoutMs,
  };
}

/** @returns what happened */
async function tryFirstKey(
  { deployment }: ProvisionPlan,
  { verdict }: Report,
  password: string | null,
): Promise<string> {
  const { ALLOW_RESTORE } = deployment.values;
  if (ALLOW_RESTORE === "on") return "No key is written, because a restore needs an empty store.";
  const { endpoint = "", pin = null } = verdict.members[0] ?? {};
  const isWritten =
    password !== null && pin !== null && (await writeFirstKey({ endpoint, pin }, password));
  return isWritten
    ? `Root has written the key ${firstKey.key}.`
    : `No key is written, because ${fileNames.rootPassword} does not hold root's password.`;
}
