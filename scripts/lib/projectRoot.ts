/** The folder of the clone, or of the installed package's build. */
import { fileURLToPath } from "node:url";

export const projectRoot = fileURLToPath(new URL("../..", import.meta.url));
