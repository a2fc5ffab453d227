/** `npm run docs` writes the generated pages of the manual, and removes those that are no longer generated. */
import { updatePages } from "./files.ts";
import { generatePages } from "./pages.ts";

const pages = generatePages();
for (const path of await updatePages(pages))
  console.log(`${pages.has(path) ? "Wrote" : "Removed"} ${path}`);
console.log(`All ${pages.size} generated pages are up to date.`);
