/**
 * The standalone entry point of `doctor`, for a container beside a node in its CVM. Users' commands depend on its path.
 */

import { main } from "../../doctor/main.ts";
import { runAndReport, UsageError } from "../../lib/command.ts";
import { flushOutput } from "../../lib/terminal.ts";

const args = process.argv.slice(2);
const exitCode = await runAndReport(args, () => {
  if (args.includes("--report"))
    throw new UsageError(
      "--report needs the deployment's folder: run `npx dstack-cluster doctor --report` there",
    );
  return main(args);
});
const isWritten = await flushOutput();
process.exit(exitCode === 0 && !isWritten ? 1 : exitCode);
