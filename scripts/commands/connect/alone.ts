/** The standalone entry point of `connect`, which its container image runs. */

import { main } from "../../connect/main.ts";
import { runAndReport } from "../../lib/command.ts";
import { flushOutput } from "../../lib/terminal.ts";

const args = process.argv.slice(2);
const exitCode = await runAndReport(args, () => main(args));
await flushOutput();
process.exit(exitCode);
