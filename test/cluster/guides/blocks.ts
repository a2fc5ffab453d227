/** The shell blocks of the guides that are run against a rehearsal. */
import { readPage } from "../../support/manual.ts";

export type Guide = keyof typeof skippedBlocks;

/** The blocks that are not run, each by a text that it contains, with the reason. */
const skippedBlocks = {
  "deploy/rehearsal": {},
  "deploy/phala": {
    "--push": "It builds images, and pushes them to a registry.",
    "wallet import": "It asks for the key of a real wallet.",
    "export PHALA_CLOUD_API_KEY=": "These are placeholders, which the rehearsal fills in.",
    "--dir trial": "Its funds suit the gas price of Base, and not that of the rehearsal.",
    "PUBLIC_URL=": "This is a placeholder, which the rehearsal fills in.",
    "--vmm": "It needs other hosts. ../providers/vmm.test.ts deploys to simulated ones.",
  },
  "deploy/holders": { "BOB=": "These are placeholders, which the rehearsal fills in." },
  "operate/monitoring": {},
  "operate/routine-tasks": {},
  "security/verify": {},
  "deploy/timelock": { "MULTISIG=": "These are placeholders, which the rehearsal fills in." },
  "build/sidecar": {
    "--kms base": "It needs Phala Cloud, for which `app --compose` stands in.",
    "--cvm-id my-shop --compose": "It needs Phala Cloud, for which `app --compose` stands in.",
  },
  "build/anchored-calls": {},
  "operate/recover": {},
  "operate/migrate": {},
  "operate/backup": { "S3_URL=s3://": "These are placeholders, which the rehearsal fills in." },
  "operate/upgrade": { "--push": "It builds images, and pushes them to a registry." },
} as const;

/** A block in any other language counts as commands. */
const otherLanguages = ["json", "text", "yaml"];

/**
 * @param heading limits the blocks to those of this section
 * @throws Error unless each skipped text selects one block, and the test skips every block that the guide says to skip
 */
export function readBlocks(guide: Guide, heading?: string) {
  const page = readPage(`docs/${guide}.md`, heading);
  const blocks = [...page.matchAll(/^( *)```(\w*)[^\n]*\n(.*?)\n *```$/gms)]
    .filter(([, , language = ""]) => !otherLanguages.includes(language))
    .map(([, indent, , text = ""]) => text.replaceAll(new RegExp(`^${indent}`, "gm"), ""));
  const skipped = Object.keys(skippedBlocks[guide]).flatMap((text) => {
    const found = blocks.filter((block) => block.includes(text));
    if (found.length === 1) return found;
    throw new Error(`${guide}.md has ${found.length} blocks with ${text}; expected one to skip`);
  });
  const pasted = blocks.filter((block) => !skipped.includes(block));
  const unlisted = pasted.find((block) => block.startsWith("# Skip this in a rehearsal"));
  if (unlisted !== undefined)
    throw new Error(`${guide}.md skips a block that skippedBlocks does not list:\n${unlisted}`);
  return { pasted, skipped };
}

/** The first block that contains this text. */
export function findBlock(guide: Guide, text: string): string {
  const block = readBlocks(guide).pasted.find((each) => each.includes(text));
  if (block === undefined) throw new Error(`${guide}.md has no block with ${text}`);
  return block;
}
