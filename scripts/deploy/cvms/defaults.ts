/** The choices that `deploy` makes for the operator when it runs the CVMs. */
import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { generateX25519Identity, identityToRecipient } from "age-encryption";
import * as Value from "ox/Value";
import { hashPassword } from "../../../node/src/http/etcd/passwords.ts";
import { writeDurably } from "../../../node/src/lib/durableFile.ts";
import { readTextIfExists } from "../../../node/src/lib/textFile.ts";
import { type Deployment, fileNames } from "../../deploymentState/deployment.ts";
import { ignoreSecrets } from "../../deploymentState/files.ts";
import { UsageError } from "../../lib/command.ts";
import { findPasswordProblem, withoutBlankLines } from "../../lib/rootPassword.ts";
import type { ClusterValues } from "../../release/appCompose.ts";
import { formatReleaseCommand } from "../../release/project.ts";
import { isCoreVersion, readReleases, toCoreVersion } from "../../release/records.ts";
import type { ProvisionOptions } from "../options.ts";
import { estimateDailyCost, type Prices } from "../transactions/gas.ts";

export type Defaults = {
  readonly values: ClusterValues;
  /** The secrets that belong to these values and are not stored yet, by the names of their files. */
  readonly secrets: Readonly<Record<string, string>>;
};

const hourMs = 3_600_000;
/** The longest interval that ANCHOR_EVERY_MS accepts. */
const anchorEveryHoursMax = 720;
/** For a month. Anchors are hourly, or as much rarer as this budget requires. */
const anchorCostMax = Value.fromEther("0.01");
/** For a CVM with 4 GB. */
const memoryLimit = "3584MiB";

/**
 * The release with its core image, unless the operator asks for the full one or has run that so far.
 *
 * @throws UsageError if it is not recorded
 */
export async function chooseRelease(
  { record, release, full }: Pick<ProvisionOptions, "record" | "release" | "full">,
  previous: Pick<Deployment, "release"> | null,
): Promise<string> {
  if (full === true && release !== undefined && isCoreVersion(release)) {
    throw new UsageError(`--full and --release ${release} conflict: expected only one of them`);
  }
  const isFull =
    full ??
    (previous !== null && !isCoreVersion(release?.endsWith("+core") ? release : previous.release));
  const releases = await readReleases(record);
  const recorded = releases.map(({ version }) => version);
  const version =
    release ??
    previous?.release ??
    recorded.findLast((one) => isCoreVersion(one) !== isFull) ??
    recorded.at(-1);
  const command = formatReleaseCommand(!isFull, releases.at(-1)?.service);
  if (version === undefined)
    throw new UsageError(`${record} lists no release: make one with \`${command}\``);
  const [core, other] = [toCoreVersion(version), version.replace(/\+core$/, "")];
  const chosen = isFull ? other : core;
  if (recorded.includes(chosen)) return chosen;
  const isOtherRecorded = recorded.includes(isFull ? core : other);
  const alternative = isOtherRecorded ? `, or pass ${isFull ? "--no-full" : "--full"}` : "";
  throw new UsageError(
    `there is no release ${chosen}; recorded are: ${recorded.join(", ") || "none"}; make it with \`${command}\`${alternative}`,
  );
}

/** The values of a new cluster that the operator has not given. It writes no file. */
export async function chooseDefaults(
  dir: string,
  given: ClusterValues,
  prices: Prices,
): Promise<Defaults> {
  const values: Record<string, string> = {};
  const secrets: Record<string, string> = {};
  /** A run that was stopped may have stored the secret already. */
  const obtain = async (name: string, create: () => Promise<string>) => {
    const stored = readSecret(dir, name);
    if (stored !== null) return stored;
    secrets[name] = await create();
    return secrets[name];
  };
  if (!("ROOT_PASSWORD" in given)) {
    const password = await obtain(fileNames.rootPassword, async () =>
      randomBytes(16).toString("hex"),
    );
    const problem = findPasswordProblem(password);
    if (problem !== null) throw new UsageError(`${join(dir, fileNames.rootPassword)}: ${problem}`);
    Object.assign(values, { ROOT_PASSWORD: await hashPassword(password) });
  }
  if (!("BACKUP_RECIPIENTS" in given)) {
    const recipients = await toRecipients(
      await obtain(fileNames.backupKey, generateX25519Identity),
    );
    if (recipients.length === 0) {
      throw new UsageError(
        `${join(dir, fileNames.backupKey)} is not a key of age: expected lines that begin with AGE-SECRET-KEY-, in UTF-8; correct it, or move it elsewhere to get a new key`,
      );
    }
    Object.assign(values, { BACKUP_RECIPIENTS: recipients.join() });
  }
  const monthlyCost = 30n * (estimateDailyCost(hourMs, prices) - estimateDailyCost(null, prices));
  // Powers of two, so that a small change of the price rarely changes the compose hash.
  const hours = 2 ** Math.ceil(Math.log2(Number(monthlyCost) / Number(anchorCostMax)));
  const anchors = {
    ANCHOR_EVERY_MS: `${Math.min(Math.max(hours, 1), anchorEveryHoursMax) * hourMs}`,
  };
  return { values: { NODE_MEMORY_LIMIT: memoryLimit, ...anchors, ...values }, secrets };
}

/** Call this before anything depends on the secrets. */
export async function storeSecrets(dir: string, secrets: Defaults["secrets"]): Promise<void> {
  await ignoreSecrets(dir, true);
  for (const [name, secret] of Object.entries(secrets)) {
    await writeDurably(join(dir, name), `${secret}\n`, { mode: 0o600, mustBeNew: true });
  }
}

/** @returns null if there is no such file */
export function readSecret(dir: string, name: string): string | null {
  const text = readTextIfExists(join(dir, name));
  return text === null ? null : withoutBlankLines(text);
}

/** @returns the public key of each key in a file of age; none if the file has anything else */
export function toRecipients(keyFile: string): Promise<readonly string[]> {
  const identities = keyFile.replace(/#.*/g, "").match(/\S+/g) ?? [];
  return Promise.all(identities.map((identity) => identityToRecipient(identity))).catch(() => []);
}
