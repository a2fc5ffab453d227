/** Loads the core without one of its rules. The process must not have imported the core yet. */
import { registerHooks } from "node:module";
import { posix } from "node:path";
import { type Rule, without } from "./rule.ts";

const sources = new URL("../../../node/src/", import.meta.url).href;
const core = new URL("consensus/", sources).href;
const simulation = new URL("../", import.meta.url).href;
const contract = new URL("contract/", simulation).href;

/** The core is not prepared for this: its sources are changed as this process reads them. */
export function switchOff(rule: Rule): void {
  registerHooks({
    load(url, context, next) {
      const loaded = next(url, context);
      const base = url.startsWith(sources) ? core : url.startsWith(contract) ? simulation : null;
      if (base === null) return loaded;
      const text = new TextDecoder().decode(loaded.source as Uint8Array);
      return { ...loaded, source: without(rule, posix.relative(base, url), text) };
    },
  });
}
