/** Bounds YAML before it is parsed, because the parser needs up to a kilobyte of memory for each token. */
import { Lexer } from "yaml";

/** An ordinary line has about eight. */
const tokensMax = 200_000;

/** @returns the problem, as a clause; null if the text may be parsed */
export function findYamlExcess(text: string): string | null {
  let count = 0;
  for (const _token of new Lexer().lex(text)) {
    count += 1;
    if (count > tokensMax)
      return `it is too large; expected at most ${tokensMax} tokens of YAML, or about 25,000 lines`;
  }
  return null;
}
