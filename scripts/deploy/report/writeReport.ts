/** Writes `report.json`, the one file that shows why a deployment has failed. */
import { readdirSync, statSync } from "node:fs";
import { appendFile, mkdir } from "node:fs/promises";
import { join } from "node:path";
import { schema } from "../../../node/src/config/schema.ts";
import { writeDurably } from "../../../node/src/lib/durableFile.ts";
import { readTextIfExists, splitLines } from "../../../node/src/lib/textFile.ts";
import { printableLines } from "../../../node/src/runtime/lib/printable.ts";
import { withSourceLines } from "../../../node/src/telemetry/sourceLines.ts";
import { type Bytes32, fileNames } from "../../deploymentState/deployment.ts";
import { describeError } from "../../lib/failure.ts";
import { isOwnVariable } from "../../lib/redact.ts";
import { computeComposeHash } from "../../release/composeHash.ts";
import { findProviderForm } from "../../release/providerFile.ts";
import { publicNames } from "../cvms/bootRecords.ts";
import { collectState, toNote } from "./collectState.ts";
import { parseIfJson } from "./exchanges.ts";
import { type RecordedPlan, reportFormat } from "./format.ts";
import type { Recorder } from "./recorder.ts";

type Run = {
  readonly command: "deploy" | "doctor";
  readonly options: Readonly<Record<string, unknown>>;
  readonly errors: readonly unknown[];
  /** What `--json` prints. */
  readonly result: object;
  /** An earlier report, whose secrets are removed already. */
  readonly lastDeploy?: object | undefined;
};

const causesMax = 8;

/** @returns the file's path */
export async function writeReport(
  recorder: Recorder,
  { command, options, errors, result, lastDeploy }: Run,
): Promise<string> {
  const { dir, secrets } = recorder;
  const state = await collectState(recorder);
  await mkdir(dir, { recursive: true });
  const deployment = readPart(join(dir, fileNames.deployment), parseIfJson);
  addKnownSecrets(recorder, options, deployment);
  const { version } = Object(
    readPart(join(import.meta.dirname, "../../../package.json"), parseIfJson),
  );
  const report = {
    time: new Date().toISOString(),
    versions: {
      dstackCluster: version,
      node: process.version,
      platform: `${process.platform} ${process.arch}`,
    },
    errors: errors.flatMap((error) => describeCauses(error, causesMax)),
    options,
    result,
    output: recorder.output,
    // The secrets in a file that is not JSON could not be found.
    deployment: typeof deployment === "string" ? toNote("it is not JSON") : deployment,
    appCompose:
      typeof deployment === "string" ? null : readPart(join(dir, fileNames.appCompose), String),
    plan: describePlan(recorder),
    ...state,
    rpcErrors: [...recorder.rpcErrors.values()],
    requests: [...recorder.exchanges, ...recorder.unanswered],
  };
  const cleaned = Object(secrets.removeValues(secrets.removeFields(report)));
  const text = JSON.stringify({ format: reportFormat, command, ...cleaned, lastDeploy }, null, 2);
  const path = join(dir, fileNames.report);
  await ignoreReport(dir);
  await writeDurably(path, `${printableLines(text)}\n`, { mode: 0o600 });
  return path;
}

function addKnownSecrets(
  { dir, secrets }: Recorder,
  options: Run["options"],
  deployment: unknown,
): void {
  // Outside a node's environment, DATABASE_URL is another program's. Its password is often a word such as `root`.
  const isRead = (name: string) =>
    name === "DATABASE_URL" ? "CONTRACT_ADDRESS" in process.env : isOwnVariable(name);
  const environment = Object.fromEntries(
    Object.entries(process.env).filter(([name]) => isRead(name)),
  );
  const { values, passwordFile } = options;
  const flags = Object.fromEntries(
    Object.entries(options).map(([name, value]) => [`--${name}`, value]),
  );
  for (const variables of [environment, flags, values, Object(deployment).values])
    secrets.addVariables(Object(variables));
  // An unknown name may be a mistyped ROOT_PASSWORD.
  for (const [name, secret] of Object.entries(Object(values)))
    if (!Object.hasOwn(schema.shape, name) && name !== "NODE_MEMORY_LIMIT")
      secrets.addVariables({ secret });
  const files = [join(dir, fileNames.rootPassword), join(dir, fileNames.backupKey)];
  if (typeof passwordFile === "string") files.push(passwordFile);
  for (const line of files.flatMap(readLines)) if (!line.startsWith("# ")) secrets.add(line.trim());
  const environmentFiles = readdirSync(dir).filter((name) => name.endsWith(".env"));
  for (const line of environmentFiles.flatMap((name) => readLines(join(dir, name)))) {
    const [, name = "", secret = ""] = /(\w+)\s*=\s*["']?(.*?)["']?$/.exec(line.trim()) ?? [];
    if (!publicNames.includes(name)) secrets.addVariables({ secret });
  }
}

function readLines(path: string): readonly string[] {
  const lines = readPart(path, splitLines);
  return Array.isArray(lines) ? lines : [];
}

/** A pipe is not read, because that could block forever. */
function readPart(path: string, parse: (text: string) => unknown): unknown {
  try {
    const isFile = statSync(path, { throwIfNoEntry: false })?.isFile();
    return isFile ? parse(readTextIfExists(path) ?? "") : null;
  } catch (error) {
    return toNote(error);
  }
}

function describeCauses(error: unknown, countMax: number): readonly object[] {
  if (error === undefined || countMax === 0) return [];
  const { name, code, status, cause, stack } = Object(error);
  // Only the files' names, because their folders may name the user.
  const at =
    translateStack(String(stack)).match(/[\w.-]{1,80}\.[jt]s:\d+(?=:\d+\)?$)/gm) ?? undefined;
  return [
    { message: describeError(error), name, code, status, at },
    ...describeCauses(cause, countMax - 1),
  ];
}

/** A clone runs from several bundles. */
function translateStack(stack: string): string {
  const bundles = [...new Set(stack.match(/file:\S+\.js/g))];
  return bundles.reduce((text, url) => withSourceLines(text, url, performance.timeOrigin), stack);
}

function describePlan({ plan, offeredHashes }: Recorder): RecordedPlan | null {
  if (plan === null) return null;
  const offers = [...offeredHashes].map((hash) => [
    hash,
    explainOffer(plan.sentFile ?? "{}", hash),
  ]);
  return { ...plan, offers: Object.fromEntries(offers) };
}

export function explainOffer(sentFile: string, hash: Bytes32): RecordedPlan["offers"][Bytes32] {
  const isUnchanged = hash === `0x${computeComposeHash(Buffer.from(sentFile))}`;
  return isUnchanged ? "unchanged" : findProviderForm(sentFile, hash.slice(2));
}

/** A folder without a deployment stays out of Git altogether. The first deployment replaces its .gitignore. */
async function ignoreReport(dir: string): Promise<void> {
  const path = join(dir, ".gitignore");
  const text = readTextIfExists(path);
  if (splitLines(text ?? "").includes(fileNames.report)) return;
  const start = text === null ? ".gitignore\n" : text.endsWith("\n") ? "" : "\n";
  await appendFile(path, `${start}${fileNames.report}\n`);
}
