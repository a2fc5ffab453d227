/** Membership contracts as earlier releases created them. Clusters keep theirs when their nodes are updated. */
import { inflateRawSync } from "node:zlib";
import * as AbiConstructor from "ox/AbiConstructor";
import * as Hex from "ox/Hex";
import type { Configuration } from "../../scripts/contracts/membershipCreation.ts";
import { membership as release070 } from "./builds/8db5591e.ts";
import { membership as release060 } from "./builds/9a5cc60b.ts";
import { membership as release030 } from "./builds/90b2704d.ts";
import { membership as release040 } from "./builds/0082f1d0.ts";
import { membership as release020 } from "./builds/4838b3b4.ts";
import { membership as release050 } from "./builds/d88a4d09.ts";
import { membership as d8055840 } from "./builds/d8055840.ts";
import { membership as e48c7c7e } from "./builds/e48c7c7e.ts";

/** Files are named for the releases' commits. The first is older than version 1, and counts terms. */
const builds = {
  d8055840,
  e48c7c7e,
  "4838b3b4": release020,
  "90b2704d": release030,
  "0082f1d0": release040,
  d88a4d09: release050,
  "9a5cc60b": release060,
  "8db5591e": release070,
} as const;
export type Release = keyof typeof builds;

const creationWithMinting = AbiConstructor.from([
  "struct Configuration { string name; string symbol; address owner; address kmsRoot; uint16 genesisSize; uint16 maxMembers; uint64 maxNodes; uint96 mintPrice; }",
  "constructor(Configuration configuration)",
]);

const creation = AbiConstructor.from([
  "struct Configuration { string name; string symbol; address owner; address kmsRoot; uint16 genesisSize; uint16 maxMembers; }",
  "constructor(Configuration configuration)",
]);

export function releasedCreation(release: Release, configuration: Configuration): `0x${string}` {
  const bytecode = Hex.fromBytes(inflateRawSync(Buffer.from(builds[release], "base64")));
  if (release !== "d8055840" && release !== "e48c7c7e") {
    return AbiConstructor.encode(creation, { bytecode, args: [configuration] });
  }
  const withMinting = { ...configuration, maxNodes: 20n, mintPrice: 0n };
  return AbiConstructor.encode(creationWithMinting, { bytecode, args: [withMinting] });
}
