/** Describes a proposal's calls in words. Each names its contract, so that the reader can check it. */
import { amount, count, duration, units } from "./format.js";

/**
 * @typedef {{ [Type in keyof typeof readers]: ReturnType<(typeof readers)[Type]> }} Decoded The value of each type of argument.
 * @typedef {(args: string) => string} Decoder Describes a call, given its encoded arguments.
 */

const wordDigits = 64;
/** Calldata of unknown functions is truncated to this many characters. */
const shownMax = 500;

/**
 * The argument types and the description of each known function, by selector.
 *
 * @type {Record<string, Decoder>}
 */
const knownFunctions = {
  "0x2c2db520": decoder(["text", "number"], (name, value) => `Sets ${name} to ${count(value)}`),
  "0x30f738be": decoder(
    ["number", "address"],
    (points, to) => `Sets the job fee to ${points / 100} % of rewards, paid to ${to}`,
  ),
  "0x02fb4d85": decoder(
    ["address", "integer"],
    (account, burnt) => `Burns up to ${units(burnt)} tokens of the stake of ${account}`,
  ),
  "0x79ba5097": decoder([], () => "Accepts the pending transfer of ownership"),
  "0xf2fde38b": decoder(["address"], (to) => `Offers the ownership to ${to}`),
  "0xdfc77223": decoder(["hex"], (hash) => `Allows members to run the compose hash ${hash}`),
  "0x67b3f22c": decoder(["hex"], (hash) => `No longer allows the compose hash ${hash}`),
  "0x2a819728": decoder(["hex"], (id) => `Allows the device ${id}`),
  "0x1d266200": decoder(["hex"], (id) => `No longer allows the device ${id}`),
  "0x06a3ae96": decoder(["hex"], (hash) => `Allows the OS image ${hash}`),
  "0x9425bac6": decoder(["hex"], (hash) => `No longer allows the OS image ${hash}`),
  "0x7c4beeb8": decoder(["flag"], (any) =>
    any ? "Allows any device" : "Allows only the listed devices",
  ),
  "0x6e4c7422": decoder(["flag"], (strict) =>
    strict
      ? "Requires machines that are up to date"
      : "Also accepts machines that are not up to date",
  ),
  "0xeff661cd": decoder(["flag"], (gated) =>
    gated ? "Gives keys only to nodes with a token" : "Gives keys to nodes without a token too",
  ),
  "0xfe88338e": decoder(["address"], (root) => `Trusts keys from the KMS ${root}`),
  "0x253e6e1b": decoder(["address"], (app) => `Trusts keys of the app ${app}`),
  "0xddceb0e4": decoder(["text"], (domain) => `Allows endpoints under ${domain}`),
  "0xdd530c6a": decoder(["text"], (domain) => `No longer lists the domain ${domain} for endpoints`),
  "0x9e91b690": decoder(
    ["address", "text"],
    (to, name) => `Mints the token of the node ${name}, for ${to}`,
  ),
  "0x6a627842": decoder(["address"], (to) => `Mints a node's token, for ${to}`),
  "0xe9468a71": decoder(["flag", "integer"], (open, price) =>
    open
      ? `Lets anyone mint a node's token, for ${amount(price, null)}`
      : "Allows minting only by vote",
  ),
  "0x51cff8d9": decoder(["address"], (to) => `Sends the proceeds of minting to ${to}`),
  "0x3790cf57": decoder(["integer"], (token) => `Retires the node with token ${token}`),
  "0x20c5429b": decoder(
    ["integer"],
    (token) => `Revokes the node with token ${token}, permanently`,
  ),
  "0x689876cd": decoder(
    ["text", "text", "number", "text"],
    (name, image, replicas, spec) =>
      `Runs ${image} as ${name}, ${count(replicas)} times${spec === '""' ? "" : `, with ${spec}`}`,
  ),
  "0xe1e53f50": decoder(["text", "number"], (name, total) => `Runs ${name} ${count(total)} times`),
  "0x80599e4b": decoder(["text"], (name) => `Removes the deployment ${name}`),
  "0xa660aca5": decoder(["address"], (to) => `Makes ${to} the guardian, who can cancel proposals`),
  "0xece40cc1": decoder(
    ["integer"],
    (threshold) => `Requires proposers to stake at least ${units(threshold)} tokens`,
  ),
  "0x79051887": decoder(
    ["number"],
    (seconds) => `Starts voting ${duration(1_000 * seconds)} after a proposal`,
  ),
  "0xe540d01d": decoder(
    ["number"],
    (seconds) => `Sets the voting period to ${duration(1_000 * seconds)}`,
  ),
  "0x06f3f9e6": decoder(["number"], (percent) => `Sets the quorum to ${percent} % of all tokens`),
  "0x64d62353": decoder(
    ["number"],
    (seconds) => `Delays passed proposals by ${duration(1_000 * seconds)} before execution`,
  ),
};

/** @param {{ to: string, value: string, data: string }} call as the governor contract stores it */
export function describeCall({ to, value, data }) {
  const coins = value === "0" ? "" : `, with ${amount(value, null)}`;
  const selector = data.slice(0, 10);
  if (selector === "0x") return `Sends ${amount(value, null)} to ${to}.`;
  const decoded = Object.hasOwn(knownFunctions, selector)
    ? tryDecode(knownFunctions[selector], data.slice(10))
    : null;
  const truncatedData = data.length > shownMax ? `${data.slice(0, shownMax)}…` : data;
  return `${decoded ?? `Calls a function that this page does not know, ${truncatedData}`}${coins}: contract ${to}.`;
}

/**
 * @template {[] | (keyof Decoded)[]} Types
 * @param {Types} types
 * @param {(...values: { -readonly [Index in keyof Types]: Decoded[Types[Index] & keyof Decoded] }) => string} describe
 * @returns {Decoder}
 */
function decoder(types, describe) {
  return (args) => {
    const values = types.map((type, position) => {
      /** @type {(word: string, args: string) => unknown} */
      const read = readers[type];
      return read(wordAt(args, position * wordDigits), args);
    });
    return Reflect.apply(describe, undefined, values);
  };
}

/**
 * @param {Decoder} decode
 * @param {string} args
 * @returns null if the arguments do not fit the function
 */
function tryDecode(decode, args) {
  try {
    return decode(args);
  } catch {
    return null;
  }
}

/** @satisfies {Record<string, (word: string, args: string) => unknown>} */
const readers = {
  integer: (word) => BigInt(`0x${word}`).toString(),
  number: (word) => Number(BigInt(`0x${word}`)),
  flag: (word) => BigInt(`0x${word}`) !== 0n,
  hex: (word) => `0x${word}`,
  address: (word) => `0x${word.slice(-40)}`,
  text(word, args) {
    const position = 2 * Number(`0x${word}`);
    const length = 2 * Number(`0x${wordAt(args, position)}`);
    const digits = args.slice(position + wordDigits, position + wordDigits + length);
    const bytes = (digits.match(/../g) ?? []).map((byte) => Number.parseInt(byte, 16));
    if (digits.length !== length) throw new RangeError("it ends before its text does");
    return quoted(new TextDecoder("utf-8", { fatal: true }).decode(Uint8Array.from(bytes)));
  },
};

/**
 * Quotes and escapes text that the proposer chose, so that it cannot pass for part of the description, or change the writing direction.
 *
 * @param {string} text
 */
function quoted(text) {
  const invisiblePattern = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;
  return JSON.stringify(text).replace(
    invisiblePattern,
    (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`,
  );
}

/**
 * @param {string} args
 * @param {number} position
 */
function wordAt(args, position) {
  const word = args.slice(position, position + wordDigits);
  if (word.length === wordDigits) return word;
  throw new RangeError("it ends before its arguments do");
}
