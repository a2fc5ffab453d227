/** Hashes the password of the store's root user, for a cluster's measured configuration. */
import type { Command } from "commander";
import { hashPassword, lengthMax } from "../../node/src/http/etcd/passwords.ts";
import { decodeText, readStreamBytes } from "../../node/src/lib/textFile.ts";
import { askSecret } from "../lib/askSecret.ts";
import { exitCodes, newCommand, type Result, UsageError } from "../lib/command.ts";
import { describeError } from "../lib/failure.ts";

const lengthMin = 12;
const rootLengthMax = lengthMax - "root".length;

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
  const password = process.stdin.isTTY ? await askTwice() : await readInput();
  const problem = findProblem(password);
  if (problem !== null) throw new UsageError(problem);
  const hash = await hashPassword(password);
  return { exitCode: exitCodes.success, document: { hash }, text: hash };
}

async function askTwice(): Promise<string> {
  const password = (await askSecret("Password: ")) ?? "";
  if (password === ((await askSecret("Once more: ")) ?? "")) return password;
  throw new UsageError("the two passwords differ: expected the same one twice");
}

/** @returns the text without the line ends after it */
async function readInput(): Promise<string> {
  try {
    return decodeText(await readStreamBytes(process.stdin)).replace(/\n+$/, "");
  } catch (error) {
    throw new UsageError(`standard input: ${describeError(error)}`, { cause: error });
  }
}

/** Refuses input whose hash would not be that of the password which the user has in mind. */
function findProblem(password: string): string | null {
  if (password.includes("\n"))
    return "standard input has several lines: expected only the password";
  if (password.length < lengthMin)
    return `expected a password of at least ${lengthMin} characters on standard input`;
  if (password.length > rootLengthMax)
    return `nobody could sign in with so long a password: expected at most ${rootLengthMax} characters`;
  if (password !== password.trim())
    return "the password begins or ends with a blank: expected none there";
  if (/[\p{Cc}\p{Cf}]/u.test(password))
    return "the password has an invisible character: expected only visible ones and spaces";
  if (password.startsWith("scrypt:")) return "that is a hash already: expected the password itself";
  return null;
}
