/** The node's program. It handles signals from its first moment, and then loads `runNode.ts`. */
import { enableCompileCache, flushCompileCache } from "node:module";
import type { SignalHandlers } from "./runNode.ts";

// Loading the sources from the compile cache saves the memory that the type stripper and the compiler would use, so
// everything else is imported after this call. NODE_COMPILE_CACHE sets another cache directory.
enableCompileCache();

/** Until the node has started, the process can exit without losing anything. */
let handlers: SignalHandlers = { stop: () => process.exit(0), reload: () => undefined };
// Register these handlers before anything slow: PID 1 of a container ignores signals for which it has no handler.
process.on("SIGTERM", (signal) => handlers.stop(signal));
process.on("SIGINT", (signal) => handlers.stop(signal));
// Renewal tools and log rotation send this signal, which would end a process that has no handler.
process.on("SIGHUP", () => handlers.reload());

const { runNode } = await import("./runNode.ts");
// Node.js would write the cache only at a normal exit, so it would be missing after a crash.
flushCompileCache();
handlers = await runNode();
