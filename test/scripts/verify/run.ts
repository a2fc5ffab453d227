/** Runs `dstack-cluster verify` in this process, and reads its JSON output. */

import { catchToResult } from "../../../scripts/lib/command.ts";
import { main } from "../../../scripts/verify/main.ts";

export type CommandResult = {
  readonly code: number;
  readonly output: string;
  readonly complaint: string;
};

export type Finding = {
  readonly group: string;
  readonly check: string;
  readonly result: string;
  readonly expected: string;
  readonly actual: string;
};
export type Member = {
  readonly wallet: string;
  readonly endpoint: string;
  readonly passes: boolean;
  readonly pin: string | null;
  readonly findings: readonly Finding[];
};
export type Document = {
  readonly verified: boolean;
  readonly contract: { readonly address: string; readonly pinned: boolean };
  readonly members: readonly Member[];
  readonly given: Member | null;
  readonly commonCheckpoint: { readonly index: number } | null;
};

export async function run(...args: readonly string[]): Promise<CommandResult> {
  const { exitCode: code, document, text = "" } = await catchToResult(() => main(args));
  const output = args.includes("--json") ? JSON.stringify(document) : text;
  return { code, output, complaint: "error" in document ? `error: ${document.error}\n` : "" };
}
