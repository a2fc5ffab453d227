/** Lets a rehearsal clean up when it is stopped. */

/** The handlers stay after the first signal: npx passes Ctrl-C on, so it arrives twice, the second time during cleanup. */
export function abortOnStopRequest(): AbortSignal {
  const controller = new AbortController();
  for (const name of ["SIGINT", "SIGTERM", "SIGHUP"] as const) {
    process.on(name, () => controller.abort(new Error(`the rehearsal was stopped by ${name}`)));
  }
  return controller.signal;
}
