/** The spec that a command line requests. If the deployment exists, it keeps the fields that are not given. */
import { hash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { RefusedError } from "../../../node/client/index.ts";
import { parseInput } from "../../../node/src/framework/validation.ts";
import type { FileEntry } from "../../../node/src/optional/deployments/files.ts";
import { loginOwner } from "../../../node/src/optional/deployments/registry.ts";
import {
  type DeploymentSpec,
  deploymentSpec,
  groups,
  mergeFields,
  namedSpec,
  storedSpec,
} from "../../../node/src/optional/deployments/spec.ts";
import { indentFurtherLines, printable } from "../../../node/src/runtime/lib/printable.ts";
import type { Env } from "../../../node/src/services/sealedEnv.ts";
import { UsageError } from "../../lib/command.ts";
import { composeFields, type SpecInput } from "./compose/service.ts";
import { type Difference, diffSpecs } from "./diff.ts";
import type { Cluster } from "./open.ts";
import type { DeploymentRequest } from "./specOptions.ts";
import { type DeploymentView, fetchDeployment } from "./wait.ts";

/**
 * Returns the request with its secrets sealed.
 *
 * @throws UsageError that names each invalid field
 * @returns `body`: the given fields; `fullSpec`: the resulting spec; `kept`: fields that keep a value other than their
 * default; `changes` and `current`: null if the deployment is new
 */
export async function buildRequest(
  cluster: Pick<Cluster, "call" | "seal" | "isSameEnv" | "fetchSealingId" | "lookUpImage">,
  request: DeploymentRequest,
) {
  const { name, secrets, login, compose } = request;
  const current = await findDeployment(cluster, name);
  const currentSpec = current?.spec ?? null;
  const base = currentSpec !== null && compose ? keepNonComposeFields(currentSpec) : currentSpec;
  const { settings, warnings } = compose
    ? await sealComposeEnv(cluster, request, currentSpec)
    : dropPlainSecrets(request, currentSpec?.env);
  const fullSpec =
    base === null ? settings : { ...mergeFields(base, settings), image: settings.image };
  const parsed = parseInput(namedSpec, "deployment", { ...fullSpec, name });
  if ("problems" in parsed) throw new UsageError(`${name}: ${parsed.problems.join("; ")}`);
  const hasSecrets = Object.keys(secrets).length > 0;
  const owner = loginOwner(name, settings.image);
  const sealedFields = {
    ...(hasSecrets && { sealedEnv: await cluster.seal(secrets, name) }),
    ...(login && { registryAuth: await cluster.seal(login, owner) }),
    ...(compose &&
      settings.files && {
        files: await sealFiles(cluster, settings.files, currentSpec?.files ?? [], (path) =>
          cluster.seal({ content: compose.service.secretFiles[path] ?? "" }, name),
        ),
      }),
  };
  const tag = await checkTag(cluster, current, settings.image);
  return {
    settings,
    body: { ...settings, ...sealedFields },
    fullSpec: { ...fullSpec, ...sealedFields },
    kept: base === null ? [] : listKeptFields(base, { ...settings, ...sealedFields }),
    changes: currentSpec && [
      ...tag.changes,
      ...diffSpecs(currentSpec, deploymentSpec.parse({ ...fullSpec, ...sealedFields })),
    ],
    hasTagMoved: tag.changes.length > 0,
    warnings: [...warnings, ...tag.warnings],
    current,
  };
}

export type BuiltRequest = DeploymentRequest & Awaited<ReturnType<typeof buildRequest>>;

type SafeSettings = { readonly settings: SpecInput; readonly warnings: readonly string[] };

/**
 * Compose files hold passwords among their variables, so all are sealed. Unchanged variables keep their ciphertext, so
 * that the replicas keep running.
 */
async function sealComposeEnv(
  cluster: Pick<Cluster, "seal" | "isSameEnv">,
  { name, settings: { env = {}, ...settings } }: DeploymentRequest,
  currentSpec: DeploymentSpec | null,
): Promise<SafeSettings> {
  const warnings = warnOfPlainValues(name, Object.keys(currentSpec?.env ?? {}));
  if (Object.keys(env).length === 0) return { settings, warnings };
  const before = currentSpec?.sealedComposeEnv;
  const after = await cluster.seal(env, name);
  const isSame = before !== undefined && (await cluster.isSameEnv(name, before, after));
  return { settings: { ...settings, sealedComposeEnv: isSame ? before : after }, warnings };
}

/** A variable that is sealed must not be stored in clear as well. */
function dropPlainSecrets(
  { name, settings, secrets }: DeploymentRequest,
  storedEnv: Env = {},
): SafeSettings {
  const isSecret = (variable: string) => Object.hasOwn(secrets, variable);
  const warnings = warnOfPlainValues(name, Object.keys(storedEnv).filter(isSecret));
  const variables = Object.entries(settings.env ?? storedEnv);
  const plain = variables.filter(([variable]) => !isSecret(variable));
  if (plain.length === variables.length) return { settings, warnings };
  return { settings: { ...settings, env: Object.fromEntries(plain) }, warnings };
}

function warnOfPlainValues(name: string, variables: readonly string[]): readonly string[] {
  if (variables.length === 0) return [];
  const list = printable(variables.join(", "));
  return [
    `${name}: The plain value of ${list} stays readable in earlier versions. Replace every password among them.`,
  ];
}

/** Members remember the image that a tag named when it was deployed. This checks whether it still names that image. */
async function checkTag(
  { lookUpImage }: Pick<Cluster, "lookUpImage">,
  current: DeploymentView | null,
  tag: string,
): Promise<{ readonly changes: readonly Difference[]; readonly warnings: readonly string[] }> {
  const isRemembered = current?.spec.image === tag && current.image && current.image !== tag;
  if (!isRemembered) return { changes: [], warnings: [] };
  const { name, image: from } = current;
  const found = await lookUpImage(name);
  if ("problem" in found) {
    const warning = `${tag} could not be looked up again, so ${name} keeps ${from}: ${found.problem}`;
    return { changes: [], warnings: [warning] };
  }
  const changes = found.image === from ? [] : [{ field: "resolvedImage", from, to: found.image }];
  return { changes, warnings: [] };
}

/** A secret keeps its ciphertext while neither it nor the cluster's key changes, so that its replicas keep running. */
async function sealFiles(
  { fetchSealingId }: Pick<Cluster, "fetchSealingId">,
  files: readonly FileEntry[],
  currentFiles: readonly FileEntry[],
  seal: (path: string) => Promise<string>,
): Promise<FileEntry[]> {
  const sealingId = files.some(({ kind }) => kind === "secret") ? await fetchSealingId() : "";
  return Promise.all(
    files.map(async (file) => {
      if (file.kind !== "secret") return file;
      const before = currentFiles.find(({ path }) => path === file.path);
      const fingerprint = hash("sha256", `${sealingId} ${file.fingerprint}`).slice(0, 32);
      const isSame = before?.kind === "secret" && before.fingerprint === fingerprint;
      return { ...file, fingerprint, sealed: isSame ? before.sealed : await seal(file.path) };
    }),
  );
}

/**
 * Only the members know which front ports they have, so each request is sent to them as a dry run first.
 *
 * @throws Error that names the first deployment that the members would refuse
 */
export async function requireAccepted(
  { call }: Pick<Cluster, "call">,
  requests: readonly { readonly name: string; readonly fullSpec: SpecInput }[],
): Promise<void> {
  for (const { name, fullSpec: body } of requests) {
    await call("POST /api/v1/deployments/:name/plan", { params: { name }, body }).catch((error) => {
      if (!(error instanceof RefusedError)) throw error;
      const reason = indentFurtherLines(error.problem.detail ?? error.message);
      throw new Error(`nothing was changed, because of ${name}: ${reason}`, { cause: error });
    });
  }
}

/** Settings that a Compose file cannot express are kept. Other settings that it omits return to their defaults. */
function keepNonComposeFields(currentSpec: DeploymentSpec): DeploymentSpec {
  const { atMostOnce, stopAfterDisconnectMs } = currentSpec.policy;
  const kept = Object.entries(currentSpec).filter(([field]) => !composeFields.includes(field));
  const policy = { atMostOnce, stopAfterDisconnectMs };
  return storedSpec.parse({ ...Object.fromEntries(kept), image: currentSpec.image, policy });
}

async function findDeployment(cluster: Pick<Cluster, "call">, name: string) {
  try {
    return await fetchDeployment(cluster, name);
  } catch (error) {
    if (error instanceof RefusedError && error.status === 404) return null;
    throw error;
  }
}

function listKeptFields(currentSpec: DeploymentSpec, input: SpecInput): readonly string[] {
  const defaults = flattenSpec(deploymentSpec.parse({ image: currentSpec.image }));
  const requested = flattenSpec(input);
  return [...flattenSpec(currentSpec)].flatMap(([field, value]) =>
    requested.has(field) || isDeepStrictEqual(value, defaults.get(field)) ? [] : field,
  );
}

/** Flattens the spec into a map with dotted keys such as `resources.cpu`. */
function flattenSpec(input: SpecInput): ReadonlyMap<string, unknown> {
  const isGroup = (field: string) => groups.some((group) => group === field);
  return new Map(
    Object.entries(input).flatMap(([field, value]): [string, unknown][] =>
      isGroup(field)
        ? Object.entries(value ?? {}).map(([inner, innerValue]) => [
            `${field}.${inner}`,
            innerValue,
          ])
        : [[field, value]],
    ),
  );
}
