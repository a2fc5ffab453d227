/** The shell blocks of the guides that are run against a rehearsal. */
import { readFileSync } from "node:fs";

export type Guide = keyof typeof skippedBlocks;

/** The blocks that are not run, each by a text that it contains, with the reason. */
const skippedBlocks = {
  dstack: {
    "--push": "It builds images, and pushes them to a registry.",
    "wallet import": "It asks for the key of a real wallet.",
    "export PHALA_CLOUD_API_KEY=": "These are placeholders, which the rehearsal fills in.",
    "--dir trial": "Its funds suit the gas price of Base, and not that of the rehearsal.",
    "PUBLIC_URL=": "This is a placeholder, which the rehearsal fills in.",
    "--vmm": "It needs other hosts. ../providers/vmm.test.ts deploys to simulated ones.",
  },
  holders: { "BOB=": "These are placeholders, which the rehearsal fills in." },
  monitoring: {},
  operations: {},
  verify: {},
  timelock: { "MULTISIG=": "These are placeholders, which the rehearsal fills in." },
  sidecar: {
    "--kms base": "It needs Phala Cloud, for which `app --compose` stands in.",
    "--cvm-id my-shop --compose": "It needs Phala Cloud, for which `app --compose` stands in.",
  },
  sqlite: {},
  recover: {},
  "reference/standby": {},
  backup: { "S3_URL=s3://": "These are placeholders, which the rehearsal fills in." },
  "replace-a-member": {},
  upgrade: { "--push": "It builds images, and pushes them to a registry." },
} as const;

/** A block in any other language counts as commands. */
const otherLanguages = ["json", "text", "yaml"];

/** @throws Error unless the test skips exactly the blocks that the guide tells its reader to skip */
export function readBlocks(guide: Guide) {
  const page = readFileSync(`docs/${guide}.md`, "utf8");
  const blocks = [...page.matchAll(/^( *)```(\w*)[^\n]*\n(.*?)\n *```$/gms)]
    .filter(([, , language = ""]) => !otherLanguages.includes(language))
    .map(([, indent, , text = ""]) => text.replaceAll(new RegExp(`^${indent}`, "gm"), ""));
  const skipped = blocks.filter((block) => block.startsWith("# Skip this in a rehearsal"));
  const listed = Object.keys(skippedBlocks[guide]);
  if (skipped.length !== listed.length || listed.some((text, at) => !skipped[at]?.includes(text)))
    throw new Error(
      `${guide}.md skips other blocks than skippedBlocks lists:\n${skipped.join("\n\n")}`,
    );
  return { pasted: blocks.filter((block) => !skipped.includes(block)), skipped };
}

/** The first block that contains this text. */
export function findBlock(guide: Guide, text: string): string {
  const block = readBlocks(guide).pasted.find((each) => each.includes(text));
  if (block === undefined) throw new Error(`${guide}.md has no block with ${text}`);
  return block;
}
