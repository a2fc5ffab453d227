/** The spec that a command line requests. If the deployment exists, it keeps the fields that are not given. */
import { isDeepStrictEqual } from "node:util";
import { RefusedError } from "../../../node/client/index.ts";
import { readAs } from "../../../node/src/framework/expected.ts";
import { loginOwner } from "../../../node/src/services/deployments/registry.ts";
import {
  type DeploymentSpec,
  deploymentSpec,
  groups,
  namedSpec,
  over,
} from "../../../node/src/services/deployments/spec.ts";
import { UsageError } from "../../lib/command.ts";
import type { Cluster } from "./open.ts";
import { deploymentOf } from "./wait.ts";
import type { SpecInput, Wanted } from "./wanted.ts";

/**
 * Returns the request with its secrets sealed.
 *
 * @throws UsageError that names each field that is not as expected
 * @returns `body`: the given fields; `whole`: the resulting spec; `kept`: fields that keep a value other than their
 *   default
 */
export async function requestFor(
  cluster: Pick<Cluster, "call" | "seal">,
  { name, settings, secrets, login }: Wanted,
) {
  const before = await specOf(cluster, name);
  const whole = before === null ? settings : { ...over(before, settings), image: settings.image };
  const read = readAs(namedSpec, "deployment", { ...whole, name });
  if ("problems" in read) throw new UsageError(read.problems.join("; "));
  const hasSecrets = Object.keys(secrets).length > 0;
  const owner = loginOwner(name, settings.image);
  const sealed = {
    ...(hasSecrets && { sealedEnv: await cluster.seal(secrets, name) }),
    ...(login && { registryAuth: await cluster.seal(login, owner) }),
  };
  return {
    body: { ...settings, ...sealed },
    whole: { ...whole, ...sealed },
    kept: before === null ? [] : keptOf(before, { ...settings, ...sealed }),
  };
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
