const initialParentPid = process.ppid;
const pollMs = 250;

/** Resolves once this process is asked to end, for instance by Ctrl-C. */
export function stopRequested(): Promise<unknown> {
  return new Promise((resolve) => {
    for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const) process.once(signal, resolve);
    onNpxEnd(resolve);
  });
}

/**
 * npx runs this program through a shell. It passes SIGTERM on to that shell, which may exit without passing it on in
 * turn. The only sign of that is another parent.
 */
export function onNpxEnd(listener: (signal: "SIGTERM") => void): void {
  const { npm_lifecycle_event: event, npm_lifecycle_script: script = "" } = process.env;
  if (event !== "npx" || !script.includes("dstack-cluster")) return;
  const timer = setInterval(() => {
    if (process.ppid === initialParentPid) return;
    clearInterval(timer);
    listener("SIGTERM");
  }, pollMs).unref();
}
