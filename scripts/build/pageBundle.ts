/** Prints `dstack-cluster.js`: the client for web pages, with everything that it imports, as one ES module. */
import { rolldown } from "rolldown";
import { projectRoot } from "../lib/projectRoot.ts";
import { readLicences } from "../release/bundle.ts";

await using build = await rolldown({
  cwd: projectRoot,
  input: "node/client/page.ts",
  platform: "browser",
  tsconfig: false,
  checks: { ineffectiveDynamicImport: false, pluginTimings: false },
});
const { output } = await build.generate({ codeSplitting: false, comments: false, minify: true });
const [{ code, modules }] = output;
const included = Object.keys(modules).filter((id) => modules[id]?.renderedLength !== 0);
// Sites serve this file alone, so it carries the licences itself.
process.stdout.write(`${code}\n/*!\n${readLicences(included)}*/\n`);
