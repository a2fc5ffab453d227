/** Loads the core without one of its rules. The process must not have imported the core yet. */
import { registerHooks } from "node:module";
import { posix } from "node:path";
import { type Edit, type Rule, without } from "./rule.ts";

const sources = new URL("../../../node/src/", import.meta.url).href;
const core = new URL("consensus/", sources).href;
const simulation = new URL("../", import.meta.url).href;
const contract = new URL("contract/", simulation).href;

const noAssertions: Edit = {
  file: "step.ts",
  find: "assertStep(replica, input, taken);",
  replace: "",
};

/**
 * The core is not prepared for this: its sources are changed as this process reads them.
 *
 * @param keepsAssertions by default the core's assertions go too, since they would end a run before it shows the harm
 */
export function switchOff({ name, edits }: Rule, keepsAssertions = false): void {
  const rule = { name, edits: keepsAssertions ? edits : [...edits, noAssertions] };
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
