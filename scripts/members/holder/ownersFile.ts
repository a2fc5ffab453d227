/** Chooses the app-compose.json that a holder's members run, and shows what is new in it. Only the measured text counts. */
import { join } from "node:path";
import {
  containerVariables,
  hostSettableVariables,
} from "../../../node/src/config/hostVariables.ts";
import { readTextIfExists } from "../../../node/src/lib/textFile.ts";
import { printable } from "../../../node/src/runtime/lib/printable.ts";
import { type Bytes32, fileNames } from "../../deploymentState/deployment.ts";
import { readAllowlists } from "../../deploymentState/membership.ts";
import { printError } from "../../lib/terminal.ts";
import { computeComposeHash, parseAppCompose } from "../../release/composeHash.ts";
import { examineFile } from "../../verify/audit/examineFile.ts";
import { recoverInputs } from "../../verify/audit/recoverInputs.ts";
import type { HolderOptions, Holding } from "./holding.ts";

export async function chooseFile(
  { rpc, contract, deployment }: Holding,
  { dir, memberDir, record }: HolderOptions & { readonly record: string },
) {
  const path = join(dir, fileNames.appCompose);
  const published = readTextIfExists(path);
  const accepted = readTextIfExists(join(memberDir, fileNames.appCompose));
  const files = [published, accepted].filter((text) => text !== null);
  const composeHashes = [...files.map(hashFile), ...deployment.composeHashes];
  const query = { composeHashes, devices: [], osImages: deployment.osImages };
  const allowed = await readAllowlists(rpc, contract, query);
  // A KMS reads final blocks, so a CVM would not boot with a newer entry.
  const final = await readAllowlists(rpc, contract, query, "finalized").catch(() => allowed);
  const isUsable = (list: "composeHashes" | "osImages", hash: Bytes32) =>
    allowed[list].includes(hash) && final[list].includes(hash);
  const appCompose = files.find((text) => isUsable("composeHashes", hashFile(text)));
  const refusal = `the contract does not allow ${path} yet, or no longer: run \`git pull\`, or wait until the owner's change has passed its timelock and is final`;
  if (appCompose === undefined) throw new Error(refusal);
  if (appCompose !== published)
    printError(`warning: ${refusal}. This run keeps the file that you accepted last`);
  const wanted = deployment.osImages.filter(
    (hash) => !allowed.restrictsOsImages || isUsable("osImages", hash),
  );
  return {
    appCompose,
    composeHash: hashFile(appCompose),
    values: readFile(appCompose).values,
    osImages:
      wanted.length > 0 ? wanted : allowed.osImages.filter((hash) => isUsable("osImages", hash)),
    allowedHashes: allowed.composeHashes,
    changes: appCompose === accepted ? [] : await listChanges(accepted, appCompose, record),
  };
}

function hashFile(text: string): Bytes32 {
  return `0x${computeComposeHash(Buffer.from(text))}`;
}

function readFile(text: string) {
  const fields = parseAppCompose(Buffer.from(text));
  const inputs = recoverInputs(fields);
  const { gateway_enabled: hasGateway } = fields;
  if (inputs === null || hasGateway === false)
    throw new Error(
      `the owner's ${fileNames.appCompose} has no node behind a gateway: expected one from \`deploy\`, without --no-gateway`,
    );
  const others = [...containerVariables, ...hostSettableVariables, "MEASURED_SERVICE"];
  const values = Object.entries(inputs.values).filter(
    ([name, value]) => value !== "" && !others.includes(name),
  );
  return { ...inputs, fields, values: Object.fromEntries(values) };
}

async function listChanges(
  accepted: string | null,
  text: string,
  record: string,
): Promise<readonly string[]> {
  // If the accepted file is damaged, everything is shown as new.
  const before = await listFacts(accepted ?? "", record).catch(() => new Map<string, string>());
  const after = await listFacts(text, record);
  const changed = [...new Set([...after.keys(), ...before.keys()])].filter(
    (name) => before.get(name) !== after.get(name),
  );
  const lines = changed.map((name) => {
    const former = accepted === null ? "" : `${before.get(name) ?? "unset"} -> `;
    const risk = name.endsWith("RPC_URLS") ? " (these endpoints get your RPC_KEYS)" : "";
    return printable(`  ${name}: ${former}${after.get(name) ?? "unset"}${risk}`);
  });
  return [accepted === null ? "Your members would run:" : "The owner has changed:", ...lines];
}

async function listFacts(text: string, record: string): Promise<ReadonlyMap<string, string>> {
  const { fields, nodeImage, services, values } = readFile(text);
  const { docker_compose_file: _, ...guest } = fields;
  const facts = await examineFile(text, record);
  const match = "unknown" in facts ? facts : facts.release;
  const release =
    "unknown" in match
      ? `unknown, because ${match.unknown}`
      : [match.version, ...match.changedFields.map((field) => `NOT its ${field}`)].join(", but ");
  return new Map([
    ["release", release],
    ["image", nodeImage],
    ["compose hash", hashFile(text)],
    ...Object.entries(services).map(
      ([name, service]) => [`service ${name}`, JSON.stringify(service)] as const,
    ),
    ...Object.entries(values),
    ...Object.entries(guest).map(([name, value]) => [name, JSON.stringify(value)] as const),
  ]);
}
