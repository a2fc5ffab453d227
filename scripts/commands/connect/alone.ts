/** The standalone entry point of `connect`, for its image. */
import { exitCodeOf } from "../../lib/command.ts";
import { flushed } from "../../lib/terminal.ts";
import { main } from "./main.ts";

const args = process.argv.slice(2);
const exitCode = await exitCodeOf(args, () => main(args));
await flushed();
process.exit(exitCode);
