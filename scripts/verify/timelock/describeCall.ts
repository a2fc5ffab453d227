/** Puts a timelock's call into words. */
import type * as Abi from "ox/Abi";
import * as AbiFunction from "ox/AbiFunction";
import * as Hash from "ox/Hash";
import * as Hex from "ox/Hex";
import { membershipAbi } from "../../../node/src/chain/abi/membership.abi.ts";
import { workloadsAbi } from "../../../node/src/chain/abi/workloads.abi.ts";
import { workloadsContract } from "../../../node/src/chain/contract/workloads.ts";
import { decodeParameters } from "../../../node/src/lib/abiDecoding.ts";
import { printable } from "../../../node/src/runtime/lib/printable.ts";
import { timelockControllerAbi } from "../../contracts/timelockController.ts";
import { formatDelay } from "../../lib/duration.ts";
import { zeroWord } from "./operationId.ts";
import type { Call } from "./pendingTypes.ts";

type Addresses = { readonly contract: Hex.Hex; readonly timelock: Hex.Hex };
/** The arguments are as they are shown: hex in lower case, and texts in quotes. */
type DecodedCall = { readonly name: string; readonly args: readonly string[] };
type Phrases = Readonly<Record<string, (...args: string[]) => string>>;

const zeroAddress = Hex.padLeft("0x", 20);
const shownLengthMax = 600;

const membershipPhrases: Phrases = {
  addComposeHash: (hash) => `allow the compose hash ${hash}, whose code can read all data`,
  removeComposeHash: (hash) => `no longer allow the compose hash ${hash}`,
  addOsImageHash: (hash) => `allow the OS image ${hash}`,
  removeOsImageHash: (hash) => `no longer allow the OS image ${hash}`,
  addDevice: (id) => `allow the device ${id}`,
  removeDevice: (id) => `no longer allow the device ${id}`,
  setAllowAnyDevice: (isOn) => (isOn === "true" ? "allow any device" : "allow only listed devices"),
  setAllowAnyTeeVariant: (isOn) => `${isOn === "true" ? "" : "no longer "}allow any kind of TEE`,
  setRequireTcbUpToDate: (isOn) =>
    `${isOn === "true" ? "" : "no longer "}require an up-to-date TCB`,
  addKmsRoot: (root) => `trust the KMS root ${root}`,
  removeKmsRoot: (root) => `no longer trust the KMS root ${root}`,
  setKmsRoot: (root) => `set the KMS root to ${root}`,
  setAppId: (id) => `accept the keys of the app ${id}`,
  setAppEpochs: (oldest, current) => `accept the app's keys of the epochs ${oldest} to ${current}`,
  setGuardian: (account) =>
    account === zeroAddress ? "remove the guardian" : `make ${account} the guardian`,
  transferOwnership: (account) =>
    account === zeroAddress ? "withdraw the offer of ownership" : `offer ownership to ${account}`,
  acceptOwnership: () => "take over the contract",
  renounceOwnership: () => "leave the contract without an owner",
  mint: (holder) => `mint a member's token for ${holder}`,
  mintNodeAccess: (holder, name) => `mint the member's token ${name} for ${holder}`,
  assign: (token, wallet) => `lend token ${token} to the wallet ${wallet}`,
  revoke: (token) => `revoke token ${token}`,
  retire: (token) => `retire token ${token}`,
  permitColdStart: (slots) =>
    slots === "0"
      ? "withdraw the permit for a cold start"
      : `permit a cold start without the members in the bitmap of slots ${slots}`,
  permitColdStartWithout: (wallets) =>
    wallets === "[]"
      ? "withdraw the permit for a cold start"
      : `permit a cold start without the members ${wallets}`,
  declareRecovery: (request) => `roll the cluster back to a backup, by the recovery ${request}`,
};

const workloadPhrases: Phrases = {
  allow: (_, app, hash, role) =>
    isPermitHolder(app, hash)
      ? `permit root to drop data: ${role}`
      : `grant the role ${role} to ${describeWorkload(app, hash)}`,
  disallow: (_, app, hash) =>
    isPermitHolder(app, hash)
      ? "withdraw all permits to drop data"
      : `revoke all roles of ${describeWorkload(app, hash)}`,
};

const timelockPhrases: Phrases = {
  updateDelay: (seconds) => `change the timelock's delay to ${formatDelay(Number(seconds))}`,
  grantRole: (role, account) => `give ${account} the timelock's role ${nameRole(role)}`,
  revokeRole: (role, account) => `take the timelock's role ${nameRole(role)} from ${account}`,
};

/** The result is safe to print. */
export function describeCall(call: Call, addresses: Addresses): string {
  const words =
    describeKnownCall(call, addresses) ??
    `make an unknown call to ${call.to}, with the data ${shorten(call.data)}`;
  return printable(call.value === 0n ? words : `${words}, and send ${call.value} wei`);
}

function describeKnownCall({ to, data }: Call, { contract, timelock }: Addresses): string | null {
  if (to === contract)
    return toWords(decodeCall(membershipAbi, data), membershipPhrases, "the membership contract");
  if (to === timelock)
    return toWords(decodeCall(timelockControllerAbi, data), timelockPhrases, "the timelock");
  if (to !== workloadsContract) return null;
  const call = decodeCall(workloadsAbi, data);
  // One timelock may own several clusters.
  const phrases = call?.args[0] === contract ? workloadPhrases : {};
  return toWords(call, phrases, "the contract that lists workloads");
}

function toWords(call: DecodedCall | null, phrases: Phrases, target: string): string | null {
  if (call === null) return null;
  const { name, args } = call;
  return phrases[name]?.(...args) ?? `call ${name}(${args.join(", ")}) of ${target}`;
}

/** @returns null if the contract has no such function, or the arguments are malformed */
export function decodeCall(abi: Abi.Abi, data: Hex.Hex): DecodedCall | null {
  const item = abi.find(
    (each) => each.type === "function" && data.startsWith(AbiFunction.getSelector(each)),
  );
  if (item?.type !== "function") return null;
  const { name, inputs } = item;
  try {
    const values = inputs.length === 0 ? [] : decodeParameters(inputs, Hex.slice(data, 4));
    const args = values.map((value, index) =>
      inputs[index]?.type === "string" ? JSON.stringify(value) : formatValue(value),
    );
    return { name, args: args.map(shorten) };
  } catch {
    return null;
  }
}

function formatValue(value: unknown): string {
  if (Array.isArray(value)) return `[${value.map(formatValue).join(", ")}]`;
  if (typeof value !== "object" || value === null) return String(value).toLowerCase();
  const fields = Object.entries(value).map(([name, field]) => `${name} ${formatValue(field)}`);
  return `(${fields.join(", ")})`;
}

function shorten(text: string): string {
  return text.length > shownLengthMax ? `${text.slice(0, shownLengthMax)}…` : text;
}

function isPermitHolder(app: string, hash: string): boolean {
  return app === zeroAddress && hash === zeroWord;
}

function describeWorkload(app: string, hash: string): string {
  return hash === zeroWord
    ? `the app ${app.slice(2)}, in any version that the app's contract allows`
    : `the workload ${app.slice(2)}/${hash.slice(2)}`;
}

function nameRole(hash: string): string {
  if (hash === zeroWord) return "DEFAULT_ADMIN_ROLE";
  const names = ["PROPOSER_ROLE", "CANCELLER_ROLE", "EXECUTOR_ROLE"];
  return names.find((name) => Hash.keccak256(Hex.fromString(name)) === hash) ?? hash;
}
