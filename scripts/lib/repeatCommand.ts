/** Prints the command that the user has typed, so that it can be pasted later. Its secrets become variables of the shell. */
import { createRedactor } from "./redact.ts";
import { shellWord } from "./shellWord.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/** @param args the command's name and its arguments */
export function repeatCommand(args: readonly string[], environment: Environment): string {
  const words = args.flatMap((arg) => /^(--[\w-]+)=(.*)$/s.exec(arg)?.slice(1) ?? [arg]);
  const redact = createRedactor(words, environment);
  const isDeploy = words[0] === "deploy";
  const shown = words.flatMap((word, at) => {
    const option = words[at - 1] ?? "";
    // `deploy` has saved its values and removals in its folder, and cannot remove a member twice.
    if (isDeploy && (word === "--remove" || option === "--remove")) return [];
    if (redact(word) === word && !mayHoldKey(word)) return [shellWord(word)];
    if (isDeploy && /^\w+=/.test(word)) return [];
    return [toVariable(option, word, environment)];
  });
  return ["npx dstack-cluster", ...shown].join(" ");
}

/** Any part of a URL but its host may be an API key, however short it is. */
function mayHoldKey(word: string): boolean {
  return word.includes("://") && !/^\w+:\/\/[^/?#@]+\/?$/.test(word);
}

/** If the variable is not set, the shell runs nothing, and prints what to put into it. */
function toVariable(option: string, value: string, { ETH_RPC_URL }: Environment): string {
  if (value === ETH_RPC_URL) return '"$ETH_RPC_URL"';
  const label = /^--[a-z-]+$/.test(option) ? option : "argument";
  const name = label.replace("--", "").replaceAll("-", "_").toUpperCase();
  return `"\${YOUR_${name}:?set it to your ${label}}"`;
}
