/** Hashes the password of the store's root user, for a cluster's measured configuration. */

import type { Command } from "commander";
import { hashPassword } from "../../node/src/http/etcd/passwords.ts";
import { askSecret } from "../lib/askSecret.ts";
import { exitCodes, newCommand, type Result, UsageError } from "../lib/command.ts";
import { readStandardInput } from "../lib/givenFile.ts";
import { findPasswordProblem, withoutBlankLines } from "../lib/rootPassword.ts";

export function command(): Command {
  return newCommand({
    name: "password",
    description: "Reads a password from standard input, and prints its hash for ROOT_PASSWORD.",
    notes:
      "The hash will be public. Choose a password that nobody can guess, such as one from `openssl rand -hex 16`.",
    examples: [["password < secret.txt", "then deploy ROOT_PASSWORD=scrypt:…"]],
  });
}

export async function main(args: readonly string[]): Promise<Result> {
  command().parse(args, { from: "user" });
  const password = process.stdin.isTTY
    ? await askTwice()
    : withoutBlankLines(await readStandardInput());
  const problem = findPasswordProblem(password);
  if (problem !== null) throw new UsageError(problem);
  const hash = await hashPassword(password);
  return { exitCode: exitCodes.success, document: { hash }, text: hash };
}

async function askTwice(): Promise<string> {
  const password = (await askSecret("Password: ")) ?? "";
  if (password === ((await askSecret("Once more: ")) ?? "")) return password;
  throw new UsageError("the two passwords differ: expected the same one twice");
}
