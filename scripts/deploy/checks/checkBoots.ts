/** Asks before the first payment for what a CVM needs only afterwards: the key for its secrets, its gateway and its images. */
import { isLoopback } from "../../../node/src/config/rpcUrls.ts";
import { get } from "../../clusterAccess/request.ts";
import { describeError } from "../../lib/failure.ts";
import { printError } from "../../lib/terminal.ts";
import { connectImage } from "../../release/furtherServices.ts";
import { readReleases, requireRelease } from "../../release/records.ts";
import { findPullProblem, toManifestUrl } from "../../release/registry.ts";
import type { Variables } from "../cvms/bootRecords.ts";
import { buildMemberUrl } from "../cvms/memberEnvironment.ts";
import { HopelessError } from "../cvms/wait.ts";
import type { ProvisionPlan } from "../provision/provisionPlan.ts";
import { isDevelopmentChain } from "./nodeEndpoints.ts";

/** Only a certain one stops the run. Any other may pass, or may concern only this machine. */
type Problem = { readonly text: string; readonly isCertain: boolean };
type Booting = { readonly name: string; readonly variables: Variables };

const gatewayTimeoutMs = 10_000;

/** Prints the warnings. @returns the errors */
export async function checkBoots(
  plan: ProvisionPlan,
  booting: readonly Booting[],
): Promise<readonly string[]> {
  const found = await Promise.all([
    ...checkKeys(plan),
    ...checkGateways(plan, booting),
    ...(await listImages(plan)).map((image) => checkImage(image, plan)),
  ]);
  const problems = found.filter((problem) => problem !== null);
  const doubts = problems.filter(({ isCertain }) => !isCertain).map(({ text }) => text);
  for (const text of new Set(doubts)) printError(`warning: ${text}`);
  return problems.filter(({ isCertain }) => isCertain).map(({ text }) => text);
}

function checkKeys({ rollout, placements, outdated, existing, imageChanges }: ProvisionPlan) {
  const restarting = existing.filter(
    ({ name }) => imageChanges.has(name) || outdated.some((one) => one.name === name),
  );
  const boots = [
    ...placements.map(({ machine, image }) => ({ machine: machine.name, image: image.name })),
    ...restarting.map(({ name, cvm }) => ({
      machine: cvm.machine,
      image: imageChanges.get(name)?.name ?? cvm,
    })),
  ];
  return rollout.provider.checkKeys(rollout, boots).map((check) =>
    check.then(
      () => null,
      (error: unknown): Problem => {
        const isCertain = error instanceof HopelessError;
        const doubt = `the KMS has no key for the members' secrets yet, which is normal until it has seen the contract (${describeError(error)})`;
        return { text: isCertain ? error.message : doubt, isCertain };
      },
    ),
  );
}

/** The name leads to no CVM, so a gateway that works accepts the connection, and then closes it. */
function checkGateways(
  { rollout, placements, run: { options } }: ProvisionPlan,
  booting: readonly Booting[],
) {
  // The provider has refused a VMM's default domain already.
  const named = booting.filter(
    ({ variables: { GATEWAY_DOMAIN } }) => GATEWAY_DOMAIN !== "localhost",
  );
  const byUrl = Map.groupBy(named, ({ variables }) =>
    buildMemberUrl(variables, rollout.contract, "00".repeat(20)),
  );
  return [...byUrl].map(async ([url, members]): Promise<Problem | null> => {
    if (!mayContact(options, url)) return null;
    const error = await get(url, gatewayTimeoutMs).then(
      () => null,
      (cause: NodeJS.ErrnoException) => cause,
    );
    if (error === null || error.code === "ECONNRESET") return null;
    const names = members.map(({ name }) => name);
    // An existing member's gateway may be down, and that must not keep the others from their repair.
    const isCertain =
      ["ECONNREFUSED", "ENOTFOUND"].includes(error.code ?? "") &&
      placements.some(({ member }) => names.includes(member)) &&
      !options.despiteSilence;
    const settings = options.vmm ? "base_domain and port under [gateway] in vmm.toml, and " : "";
    const text = `the gateway of ${names.join(", ")} accepts no connection from here (${describeError(error)}): check ${settings}your network`;
    return { text: isCertain ? `${text}, or pass --despite-silence` : text, isCertain };
  });
}

/** Compose starts no service, not even the node, if it cannot pull one of the images. */
async function listImages({
  deployment,
  placements,
  outdated,
  run: { options },
}: ProvisionPlan): Promise<readonly string[]> {
  if (placements.length === 0 && !outdated.some(({ hasOtherFile }) => hasOtherFile)) return [];
  const release = requireRelease(await readReleases(options.record), deployment.release);
  const further = Object.values(deployment.furtherServices?.services ?? {}).flatMap(({ image }) =>
    connectImage.test(image) ? (release.connect?.image ?? []) : image,
  );
  return [...new Set([release.image, ...further])];
}

async function checkImage(
  image: string,
  { run: { options } }: ProvisionPlan,
): Promise<Problem | null> {
  const problem = mayContact(options, toManifestUrl(image)) ? await findPullProblem(image) : null;
  if (problem === null) return null;
  const text = `${image} cannot be pulled from here, because ${problem.reason}`;
  const isCertain = problem.isCertain && !options.despiteSilence;
  return {
    text: isCertain ? `${text}; if your CVMs can pull it, pass --despite-silence` : text,
    isCertain,
  };
}

/** A rehearsal contacts no other machine. Its gateways' names end in `.localhost`. */
function mayContact(options: ProvisionPlan["run"]["options"], url: string): boolean {
  const isLocal = isLoopback(url) || URL.parse(url)?.hostname.endsWith(".localhost") === true;
  return isLocal || !isDevelopmentChain(options);
}
