/** The spec that a command line requests. If the deployment exists, it keeps the fields that are not given. */
import { isDeepStrictEqual } from "node:util";
import { RefusedError } from "../../../node/client/index.ts";
import { readAs } from "../../../node/src/framework/expected.ts";
import { loginOwner } from "../../../node/src/services/deployments/registry.ts";
import {
  type DeploymentSpec,
  deploymentSpec,
  groups,
  keptSpec,
  namedSpec,
  over,
} from "../../../node/src/services/deployments/spec.ts";
import { UsageError } from "../../lib/command.ts";
import type { SpecInput } from "./composeFile.ts";
import { composeFields } from "./composeFile.ts";
import { differences } from "./diff.ts";
import type { Cluster } from "./open.ts";
import { deploymentOf } from "./wait.ts";
import type { Wanted } from "./wanted.ts";

/**
 * Returns the request with its secrets sealed.
 *
 * @throws UsageError that names each field that is not as expected
 * @returns `body`: the given fields; `whole`: the resulting spec; `kept`: fields that keep a value other than their
 *   default; `changes`: null if the deployment is new
 */
export async function requestFor(
  cluster: Pick<Cluster, "call" | "seal">,
  { name, settings, secrets, login, isWhole = false }: Wanted,
) {
  const before = await specOf(cluster, name);
  const base = before !== null && isWhole ? beyondCompose(before) : before;
  const whole = base === null ? settings : { ...over(base, settings), image: settings.image };
  const read = readAs(namedSpec, "deployment", { ...whole, name });
  if ("problems" in read) throw new UsageError(`${name}: ${read.problems.join("; ")}`);
  const hasSecrets = Object.keys(secrets).length > 0;
  const owner = loginOwner(name, settings.image);
  const sealed = {
    ...(hasSecrets && { sealedEnv: await cluster.seal(secrets, name) }),
    ...(login && { registryAuth: await cluster.seal(login, owner) }),
  };
  return {
    body: { ...settings, ...sealed },
    whole: { ...whole, ...sealed },
    kept: base === null ? [] : keptOf(base, { ...settings, ...sealed }),
    changes: before && differences(before, deploymentSpec.parse({ ...whole, ...sealed })),
  };
}

/**
 * Only the members know their front ports, so each request gets a dry run there.
 *
 * @throws Error that names the first deployment that they would refuse
 */
export async function requireAccepted(
  { call }: Pick<Cluster, "call">,
  requests: readonly { readonly name: string; readonly whole: SpecInput }[],
): Promise<void> {
  for (const { name, whole: body } of requests) {
    await call("POST /api/v1/deployments/:name/plan", { params: { name }, body }).catch((error) => {
      if (!(error instanceof RefusedError)) throw error;
      const why = error.problem.detail ?? error.message;
      throw new Error(`nothing was changed, because of ${name}: ${why}`, { cause: error });
    });
  }
}

/** What a Compose file cannot say stays as it is. Whatever it leaves out of the rest goes back to its default. */
function beyondCompose(before: DeploymentSpec): DeploymentSpec {
  const { atMostOnce, stopAfterDisconnectMs } = before.policy;
  const kept = Object.entries(before).filter(([field]) => !composeFields.includes(field));
  const policy = { atMostOnce, stopAfterDisconnectMs };
  return keptSpec.parse({ ...Object.fromEntries(kept), image: before.image, policy });
}

async function specOf(cluster: Pick<Cluster, "call">, name: string) {
  try {
    return (await deploymentOf(cluster, name)).spec;
  } catch (error) {
    if (error instanceof RefusedError && error.status === 404) return null;
    throw error;
  }
}

function keptOf(before: DeploymentSpec, given: SpecInput): readonly string[] {
  const usual = fieldsOf(deploymentSpec.parse({ image: before.image }));
  const anew = fieldsOf(given);
  return [...fieldsOf(before)].flatMap(([field, value]) =>
    anew.has(field) || isDeepStrictEqual(value, usual.get(field)) ? [] : field,
  );
}

/** Fields by names such as `resources.cpu`. */
function fieldsOf(given: SpecInput): ReadonlyMap<string, unknown> {
  const isGroup = (field: string) => groups.some((group) => group === field);
  return new Map(
    Object.entries(given).flatMap(([field, value]): [string, unknown][] =>
      isGroup(field)
        ? Object.entries(value ?? {}).map(([inner, each]) => [`${field}.${inner}`, each])
        : [[field, value]],
    ),
  );
}
