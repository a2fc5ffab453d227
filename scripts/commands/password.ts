/** Hashes the password of the store's root user, for a cluster's measured configuration. */
import { createInterface } from "node:readline/promises";
import type { Command } from "commander";
import { hashPassword } from "../../node/src/http/etcd/passwords.ts";
import { exitCodes, newCommand, type Result, UsageError } from "../lib/command.ts";

const lengthMin = 12;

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
  const input = createInterface({ input: process.stdin });
  const { value: password = "" } = await input[Symbol.asyncIterator]().next();
  input.close();
  if (password.length < lengthMin) {
    throw new UsageError(
      `expected a password of at least ${lengthMin} characters on standard input`,
    );
  }
  const hash = await hashPassword(password);
  return { exitCode: exitCodes.success, document: { hash }, text: hash };
}
