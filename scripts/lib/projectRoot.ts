/** The folder of the clone, or of the installed package's build. */
import { fileURLToPath } from "node:url";

export const projectRoot = fileURLToPath(new URL("../..", import.meta.url));

/** The alerts and the dashboard. The package has them too, and so has a service's folder, at the same paths. */
export const monitoringFiles = ["compose/monitoring/rules.yaml", "compose/monitoring/board.json"];
