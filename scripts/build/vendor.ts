/** Copies the third-party files that the npm package includes into the build's `node/vendor/`. */
import { cpSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";

const packages = join(import.meta.dirname, "../../node_modules");

const files = [
  // `GET /docs` serves these files. A dependency on the package would run its installation analytics on users'
  // machines.
  "swagger-ui-dist/swagger-ui.css",
  "swagger-ui-dist/swagger-ui-bundle.js",
  "swagger-ui-dist/swagger-ui-bundle.js.LICENSE.txt",
  "swagger-ui-dist/LICENSE",
  "swagger-ui-dist/NOTICE",
  // Web pages import the client without a bundler or an import map, so they cannot resolve a package's name.
  "hpke/index.js",
  "hpke/LICENSE.md",
];

/** @param build the folder that becomes `dist/` */
export function vendorPackages(build: string): void {
  const vendor = join(build, "node/vendor");
  for (const file of globSync("node/**/*.js", { cwd: build })) {
    rewriteImport(join(build, file), "hpke", join(vendor, "hpke/index.js"));
  }
  for (const file of files) cpSync(join(packages, file), join(vendor, file));
}

/** Makes a module's dynamic import of a package load the copy instead. */
function rewriteImport(module: string, name: string, copy: string): void {
  const code = readFileSync(module, "utf8");
  const path = relative(dirname(module), copy);
  const changed = code.replaceAll(`import("${name}")`, `import("${path}")`);
  if (changed !== code) writeFileSync(module, changed);
}
