/** The spec that a command line requests. If the deployment exists, it keeps the fields that are not given. */
import { isDeepStrictEqual } from "node:util";
import { RefusedError } from "../../../node/client/index.ts";
import { parseInput } from "../../../node/src/framework/validation.ts";
import { loginOwner } from "../../../node/src/services/deployments/registry.ts";
import {
  type DeploymentSpec,
  deploymentSpec,
  groups,
  mergeFields,
  namedSpec,
  storedSpec,
} from "../../../node/src/services/deployments/spec.ts";
import { UsageError } from "../../lib/command.ts";
import type { SpecInput } from "./composeFile.ts";
import { composeFields } from "./composeFile.ts";
import { diffSpecs } from "./diff.ts";
import type { Cluster } from "./open.ts";
import type { DeploymentRequest } from "./specOptions.ts";
import { fetchDeployment } from "./wait.ts";

/**
 * Returns the request with its secrets sealed.
 *
 * @throws UsageError that names each invalid field
 * @returns `body`: the given fields; `fullSpec`: the resulting spec; `kept`: fields that keep a value other than their
 * default; `changes`: null if the deployment is new
 */
export async function buildRequest(
  cluster: Pick<Cluster, "call" | "seal">,
  { name, settings, secrets, login, isCompleteSpec = false }: DeploymentRequest,
) {
  const currentSpec = await fetchSpec(cluster, name);
  const base =
    currentSpec !== null && isCompleteSpec ? keepNonComposeFields(currentSpec) : currentSpec;
  const fullSpec =
    base === null ? settings : { ...mergeFields(base, settings), image: settings.image };
  const parsed = parseInput(namedSpec, "deployment", { ...fullSpec, name });
  if ("problems" in parsed) throw new UsageError(`${name}: ${parsed.problems.join("; ")}`);
  const hasSecrets = Object.keys(secrets).length > 0;
  const owner = loginOwner(name, settings.image);
  const sealedFields = {
    ...(hasSecrets && { sealedEnv: await cluster.seal(secrets, name) }),
    ...(login && { registryAuth: await cluster.seal(login, owner) }),
  };
  return {
    body: { ...settings, ...sealedFields },
    fullSpec: { ...fullSpec, ...sealedFields },
    kept: base === null ? [] : listKeptFields(base, { ...settings, ...sealedFields }),
    changes:
      currentSpec && diffSpecs(currentSpec, deploymentSpec.parse({ ...fullSpec, ...sealedFields })),
  };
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
      const reason = error.problem.detail ?? error.message;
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

async function fetchSpec(cluster: Pick<Cluster, "call">, name: string) {
  try {
    return (await fetchDeployment(cluster, name)).spec;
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
